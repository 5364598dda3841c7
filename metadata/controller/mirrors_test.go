package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

var createOld = request.CreateMirror{Mirror: request.Mirror{
	Name:            "old",
	Source:          []string{"kafka.invalid:9092"},
	SourceClusterID: "source",
	Properties:      map[string]string{"sasl.jaas.config": "secret"},
	ACLs:            true,
}}

func sourceTopic(name string, partitions int32) request.MirrorTopic {
	return request.MirrorTopic{
		Name:       name,
		Partitions: partitions,
		Configs:    map[string]string{policyKey: "delete", "retention.ms": "1000", "retention.bytes": "-1"},
	}
}

func syncOld(topics ...request.MirrorTopic) request.SyncMirrorTopics {
	return request.SyncMirrorTopics{Mirror: "old", Topics: topics}
}

// mirroringFleet has the mirror "old" with the topic "t".
func mirroringFleet(t *testing.T) *fleet {
	f := newFleet(t, 3)
	f.must(createOld)
	f.must(syncOld(sourceTopic("t", 1)))
	return f
}

func TestMirrorSettings(t *testing.T) {
	f := mirroringFleet(t)
	require.ErrorIs(t, f.ask(createOld), request.ErrMirrorExists)
	require.ErrorIs(t, f.ask(request.CreateMirror{Mirror: request.Mirror{Name: "old/t"}}), request.ErrInvalidRequest)
	require.ErrorContains(t, f.ask(request.CreateMirror{
		Mirror: request.Mirror{Name: "large", Topics: strings.Repeat("t", command.MaxBytes)},
	}), "exceed")
	require.NotContains(t, fmt.Sprintf("%+v", createOld), "secret")

	m, _ := f.img.Mirror("old")
	require.Equal(t, createOld.Mirror.Properties, m.Properties)
	m.Rate = 5
	f.must(request.AlterMirror{Mirror: m})
	require.ErrorContains(t, f.ask(request.AlterMirror{Mirror: m}), "changed by another command")
	m.Revision++
	require.Equal(t, []request.Mirror{m}, f.img.Mirrors())
	m.SourceClusterID = "other"
	require.ErrorContains(t, f.ask(request.AlterMirror{Mirror: m}), "cannot change to another")

	grow := syncOld(request.MirrorTopic{ID: f.topic("t").ID, Partitions: 2})
	f.must(request.DeleteMirror{Name: "old"})
	require.True(t, f.topic("t").IsMirror())
	require.ErrorIs(t, f.ask(grow), request.ErrUnknownMirror)
	f.must(createOld)
	f.must(grow)
	require.Len(t, f.topic("t").Partitions, 2, "the new mirror has adopted the topic")
}

func TestAMirrorTopicFollowsItsSource(t *testing.T) {
	f := mirroringFleet(t)
	id, sourceID, began := f.topic("t").ID, cluster.NewTopicID(), f.topic("t").MirrorSyncedAt().UnixMilli()
	require.Equal(t, f.topic("t").CreatedMs, began)
	f.must(syncOld(request.MirrorTopic{
		ID:         id,
		SourceID:   sourceID,
		Partitions: 3,
		SyncedMs:   began + 5,
		Configs:    map[string]string{"retention.ms": "7", minISRKey: "1"},
	}))
	require.Len(t, f.topic("t").Partitions, 3)
	require.Equal(t, sourceID, f.topic("t").MirrorSourceID())
	require.Equal(t, began+5, f.topic("t").MirrorSyncedAt().UnixMilli())
	require.Equal(t, "7", f.topic("t").Configs["retention.ms"])
	require.NotContains(t, f.topic("t").Configs, minISRKey)

	f.must(creation("local", 1, -1))
	before := f.index
	f.must(syncOld(request.MirrorTopic{ID: id, Partitions: 2, SyncedMs: began}))
	for _, c := range []struct {
		topic request.MirrorTopic
		want  error
	}{
		{request.MirrorTopic{ID: id, SourceID: cluster.NewTopicID(), Partitions: 4}, request.ErrInvalidRequest},
		{request.MirrorTopic{ID: id, Configs: map[string]string{policyKey: "shred"}}, request.ErrInvalidConfig},
		{request.MirrorTopic{ID: f.topic("local").ID, Partitions: 2}, request.ErrUnknownTopicID},
		{request.MirrorTopic{Name: "without-configs", Partitions: 1}, request.ErrInvalidConfig},
		{sourceTopic("local", 1), request.ErrTopicExists},
		{sourceTopic("__consumer_offsets", 1), request.ErrInvalidTopicName},
		{sourceTopic("../u", 1), request.ErrInvalidTopicName},
		{sourceTopic("u", -1), request.ErrInvalidPartitions},
		{sourceTopic("u", 1<<30), request.ErrPolicyViolation},
	} {
		require.ErrorIs(t, f.ask(syncOld(c.topic)), c.want, "%+v", c.topic)
	}
	require.Equal(t, before, f.index)

	f.must(request.StopMirrorTopic{Topic: id, Reason: "first"})
	f.must(request.StopMirrorTopic{Topic: id, Reason: "second"})
	require.Equal(t, "first", f.topic("t").MirrorStopped())
	require.Error(t, f.ask(syncOld(request.MirrorTopic{ID: id, Partitions: 4})))
}

func TestClientsCannotChangeWhatAMirrorSets(t *testing.T) {
	f := mirroringFleet(t)
	replace := setting("segment.ms", "1000")
	replace.Resources[0].Replace = true
	for _, req := range []request.Request{
		setting("retention.ms", "5"), setting(config.MirrorNameKey, ""), replace,
		request.CreatePartitions{Topics: []request.MorePartitions{{Name: "t", Total: 2}}},
	} {
		err := f.ask(req)
		require.ErrorIs(t, err, request.ErrPolicyViolation)
		require.ErrorContains(t, err, "strandline mirror promote old")
	}
	require.ErrorIs(t, f.ask(configured("u", config.MirrorNameKey, "old")), request.ErrInvalidConfig)
	f.must(with(setting(image.RemoteStorageEnableKey, "true"), "local.retention.ms", "2000"))
}

func TestPromotionOfMirrorTopics(t *testing.T) {
	f := mirroringFleet(t)
	f.must(syncOld(sourceTopic("u", 1)))
	id, epoch := f.topic("t").ID, f.part().LeaderEpoch
	promote := request.PromoteMirrorTopics{Mirror: "old", Topics: []cluster.TopicID{id, id}, DeleteMirror: true}
	require.ErrorContains(t, f.ask(promote), "has gained a topic")
	require.Error(t, f.ask(request.PromoteMirrorTopics{Mirror: "other", Topics: promote.Topics}))
	require.True(t, f.topic("t").IsMirror())

	promote.DeleteMirror = false
	f.must(promote)
	f.must(promote)
	f.must(request.StopMirrorTopic{Topic: id, Reason: "late"})
	require.Error(t, f.ask(syncOld(request.MirrorTopic{ID: id, SyncedMs: 1 << 60})))
	require.ErrorIs(t, f.ask(setting(config.MirrorNameKey, "old")), request.ErrInvalidConfig)
	require.Equal(t, sourceTopic("t", 1).Configs, f.topic("t").Configs)
	require.Equal(t, epoch+1, f.part().LeaderEpoch)
	f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}})
	require.ErrorContains(t, f.ask(syncOld(sourceTopic("t", 1))), "was promoted")

	f.must(request.PromoteMirrorTopics{Mirror: "old", Topics: []cluster.TopicID{f.topic("u").ID}, DeleteMirror: true})
	require.False(t, f.topic("u").IsMirror())
	require.Empty(t, f.img.Mirrors())
	require.Empty(t, f.img.PromotedTopics("old"))
}

func TestAMirrorRemovesOnlyItsOwnACLs(t *testing.T) {
	f := mirroringFleet(t)
	local, copied, takenOver := readACL("a", access.Allow), readACL("b", access.Allow), readACL("c", access.Deny)
	all := []access.ACL{local, copied, takenOver}
	f.must(request.ChangeAccess{Rows: []access.Row{local.Row()}})
	f.must(request.CopyMirrorACLs{Mirror: "old", Add: all})
	require.Equal(t, all[1:], f.img.CopiedACLs("old"))
	f.must(request.ChangeAccess{Rows: []access.Row{takenOver.Row()}})
	f.must(request.CopyMirrorACLs{Mirror: "old", Remove: all})
	require.Equal(t, 2, f.img.Access().ACLs.Len())
	require.Empty(t, f.img.CopiedACLs("old"))

	f.must(request.CopyMirrorACLs{Mirror: "old", Add: all})
	m, _ := f.img.Mirror("old")
	m.ACLs = false
	f.must(request.AlterMirror{Mirror: m})
	require.ErrorContains(t, f.ask(request.CopyMirrorACLs{Mirror: "old", Remove: all}), "does not copy ACLs")
	f.must(request.DeleteMirror{Name: "old"})
	require.Equal(t, 3, f.img.Access().ACLs.Len())
	require.Empty(t, f.img.CopiedACLs("old"))
}

func TestNoLocalProducerIDLooksMirrored(t *testing.T) {
	f := newFleet(t, 1)
	allocate := request.AllocateProducerIDs{Broker: 1, Epoch: f.epoch(1)}
	f.must(request.RaiseCounters{NextProducerID: 1<<52 + 7})
	f.must(request.RaiseCounters{NextProducerID: 1<<52 - producerIDBlockSize})
	f.must(allocate)
	require.ErrorContains(t, f.ask(allocate), "used up")
}

func TestOnlyTheLeaderNotesTheSourcesLeader(t *testing.T) {
	f := mirroringFleet(t)
	tp := cluster.TopicPartition{Topic: f.topic("t").ID}
	epoch := f.topic("t").Partitions[0].LeaderEpoch
	source := request.SourceLeader{Broker: 7, Epoch: 3, From: 10, End: 20, SinceMs: 5}
	note := func(epoch cluster.LeaderEpoch) (request.SourceLeader, bool) {
		f.must(request.NoteSourceLeaders{
			Mirror:     "old",
			Partitions: []request.PartitionSourceLeader{{Partition: tp, LeaderEpoch: epoch, Source: source}},
		})
		return f.img.SourceLeader("old", tp)
	}
	_, ok := note(epoch - 1)
	require.False(t, ok, "a deposed leader")
	stored, _ := note(epoch)
	require.Equal(t, source, stored)

	f.must(request.DeleteMirror{Name: "old"})
	_, ok = note(epoch)
	require.False(t, ok, "the notes end with their mirror")
}

func TestSkippedOffsetsLastAsLongAsTheirMirrorTopic(t *testing.T) {
	for _, promotes := range []bool{false, true} {
		f := mirroringFleet(t)
		tp := cluster.TopicPartition{Topic: f.topic("t").ID}
		note := request.NoteSkippedOffsets{
			Partition:    tp,
			LeaderEpoch:  f.topic("t").Partitions[0].LeaderEpoch - 1,
			Add:          []request.OffsetRange{{From: 100, To: 1000}},
			WithdrawFrom: cluster.NoOffset,
		}
		require.ErrorIs(t, f.ask(note), request.ErrFencedLeaderEpoch)

		note.LeaderEpoch++
		f.must(note)
		f.must(note)
		require.EqualValues(t, 900, f.img.SkippedOffsets(tp).Count())

		f.must(request.NoteSkippedOffsets{Partition: tp, LeaderEpoch: note.LeaderEpoch, WithdrawFrom: 500})
		f.must(request.DeleteMirror{Name: "old"})
		require.EqualValues(t, 400, f.img.SkippedOffsets(tp).Count())

		if promotes {
			f.must(request.PromoteMirrorTopics{Mirror: "old", Topics: []cluster.TopicID{tp.Topic}})
		} else {
			f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}})
		}
		require.ErrorIs(t, f.ask(note), request.ErrUnknownTopicID)
		require.Zero(t, f.img.SkippedOffsets(tp))
	}
}
