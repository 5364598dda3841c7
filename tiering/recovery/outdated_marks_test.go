package recovery

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/tiering/backup"
	"strandline/tiering/manifest"
)

// markDeleted writes the manifest that marks the topic "t" as deleted at the time 1000.
func (s *scanner) markDeleted() {
	s.source.Write(&manifest.Manifest{
		TopicName:      "t",
		Partition:      s.source.TP,
		PartitionCount: 1,
		Version:        manifest.Version{Sequence: 9},
		CreatedMs:      1000,
		Deleted:        true,
	})
}

func TestAnExistingTopicOnlyLosesTheMarkOfItsDeletion(t *testing.T) {
	s := newScanner(t, "owner")
	s.create("t", 1, nil)
	s.create("other", 1, nil)
	s.markDeleted()
	for _, names := range [][]string{nil, {"t"}} {
		p, _ := s.scan(Request{Names: names})
		require.Empty(t, p.topics, "nothing goes offline")
		require.Len(t, p.unmarks, 1)
		require.Equal(t, Unmark, p.plan.Topics[0].Action)
		require.Regexp(t, "t was deleted, and has returned", p.plan.Warnings)
	}
	p, _ := s.scan(Request{Names: []string{"other"}})
	require.Empty(t, p.plan.Topics)

	s.source.Upload("t", 0) // the store is ahead too
	p, _ = s.scan(Request{})
	require.Empty(t, p.unmarks)
	require.Len(t, p.plan.Topics, 1)
	require.Equal(t, Repair, p.plan.Topics[0].Action)
	require.Regexp(t, "t was deleted, and has returned", p.plan.Warnings)
}

func TestTheMarkOfARunningDeletionStays(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		s := newScanner(t, "owner")
		s.create("t", 1, nil)
		s.markDeleted()
		catchUp := func(context.Context) error {
			if deleted {
				s.do(command.TopicDeleted{Topic: idOf("t")})
			}
			return nil
		}
		service := &Service{cfg: ServiceConfig{Metadata: s, CatchUp: catchUp}}
		require.NoError(t, service.unmarkIfExists(t.Context(), s.source.Writer, s.source.TP))
		latest, err := s.source.Writer.Latest(t.Context(), s.source.TP)
		require.NoError(t, err)
		require.Equal(t, deleted, latest != nil)
		p, _ := s.scan(Request{})
		require.Empty(t, p.plan.Topics)
	}
}

func TestALostClustersTopicReturnsIfItsSnapshotIsLaterThanTheMark(t *testing.T) {
	for name, c := range map[string]struct {
		snapshotMs   int64
		deletedAgain bool
		returns      bool
	}{
		"lost right after the deletion": {snapshotMs: 999},
		"restored after the deletion":   {snapshotMs: 1001, returns: true},
		"deleted again":                 {snapshotMs: 1001, deletedAgain: true},
	} {
		s := newScanner(t, "new")
		s.source.Fill("t", 2)
		s.markDeleted()
		s.source.Upload("t", 2)
		save := func(generation uint64, snapshot *backup.Snapshot) {
			data, err := backup.Encode(snapshot)
			require.NoError(t, err)
			key := backup.ObjectName{Generation: generation, Series: backup.SnapshotSeries}.Key(s.source.Writer.Layout)
			s.source.Put(key, data)
		}
		lost := newWorld(t, "owner", 1, nil)
		lost.create("t", 1, nil)
		snapshot := backup.SnapshotOf(lost.img, lost.broker)
		snapshot.CreatedMs = c.snapshotMs
		if c.deletedAgain {
			snapshot.Topics = nil
			snapshot.Deleted[backup.TopicID(idOf("t"))] = image.DeletedTopic{DeletedMs: 1001, Replication: 1}
		}
		save(1, snapshot)

		p, _ := s.scan(Request{})

		if !c.returns {
			require.Empty(t, p.plan.Topics, name)
			continue
		}
		require.Equal(t, Create, p.plan.Topics[0].Action)
		require.EqualValues(t, 3, p.plan.Topics[0].Partitions[0].End)
	}
}
