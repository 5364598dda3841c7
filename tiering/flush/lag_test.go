package flush

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/archive"
)

func TestRecordsLeaveWithinTheLagAcrossLeaders(t *testing.T) {
	written := time.Unix(1e9, 0)
	for _, lag := range []time.Duration{10 * time.Second, time.Hour} {
		due := (&leadership{began: written}).dueAt(lag, 0, written)
		require.WithinRange(t, due, written.Add(lag*4/5), written.Add(lag-archive.LagCheckInterval))
		// The successor takes office at the last moment, and takes the record for new.
		successor := &leadership{began: due, inherited: 1}
		require.False(t, successor.dueAt(lag, 0, due).After(written.Add(lag)))
		require.Equal(t, due.Sub(written), successor.dueAt(lag, 1, due).Sub(due), "its own records get the whole lag")
	}
}

func TestCompressedPartitionsAreNotSealedTogether(t *testing.T) {
	perMinute := map[int]int{}
	for i := range int32(60) {
		tp := cluster.TopicPartition{Topic: cluster.TopicID{7}, Partition: i}
		require.Equal(t, time.Hour, sealLag(tp, config.Topic{TierCopyMaxLag: time.Hour}, false))
		perMinute[int(sealLag(tp, config.Topic{TierCopyMaxLag: time.Hour, TierCompressed: true}, false).Minutes())]++
	}
	require.InDeltaMapValues(t, map[int]int{54: 10, 55: 10, 56: 10, 57: 10, 58: 10, 59: 10}, perMinute, 2)
}

func TestExposureCountsOnlyDecidedRecords(t *testing.T) {
	created := time.Unix(1e9, 0)
	s := &partition.Status{
		RemoteEndOffset:  4,
		LastStableOffset: 12,
		LogEndOffset:     20,
		Segments: []locallog.SegmentInfo{
			{Base: 0, Next: 10, Created: time.Unix(1, 0)}, {Base: 10, Next: 20, Created: created.Add(time.Hour)},
		},
	}
	require.Equal(t, UnsavedRecords{8, created}, unsavedRecordsOf(s, s.LastStableOffset, created))
	s.LogStartOffset = 10
	require.Equal(t, UnsavedRecords{2, created.Add(time.Hour)}, unsavedRecordsOf(s, s.LastStableOffset, created))
	s.RemoteEndOffset = 12
	require.Zero(t, unsavedRecordsOf(s, s.LastStableOffset, created))
}

func TestOnlyTheStatusCountsRecordsFromAnOpenTransactionOn(t *testing.T) {
	f := &Flusher{cfg: Config{Image: func() *image.Image { return imageWithTopic(t, cluster.TopicID{7}) }}}
	s := &partition.Status{
		Partition:        cluster.TopicPartition{Topic: cluster.TopicID{7}},
		RemoteEndOffset:  4,
		LastStableOffset: 4,
		HighWatermark:    15,
		LogEndOffset:     20,
		Segments:         []locallog.SegmentInfo{{Base: 4, Next: 20, Created: time.Unix(1e9, 0)}},
	}
	f.cfg.Journaled = func(*partition.Status) (cluster.Offset, time.Time, bool) { return 0, time.Time{}, false }
	require.EqualValues(t, 16, f.UnsavedRecords(s).Records)
	require.Zero(t, f.uploadableRecords(s))
	require.Zero(t, f.SealDeadline(s, config.Topic{Tiered: true, TierCopyMaxLag: time.Hour}))
}

func TestTheJournalSavesRecordsButDelaysNoSeal(t *testing.T) {
	created := time.Unix(1e9, 0)
	cut, saved := created.Add(time.Minute), cluster.Offset(12)
	f := &Flusher{cfg: Config{
		Image:     func() *image.Image { return imageWithTopic(t, cluster.TopicID{7}) },
		Journaled: func(*partition.Status) (cluster.Offset, time.Time, bool) { return saved, cut, true },
	}}
	s := &partition.Status{
		Partition:        cluster.TopicPartition{Topic: cluster.TopicID{7}},
		LastStableOffset: 15,
		HighWatermark:    15,
		LogEndOffset:     15,
		Segments:         []locallog.SegmentInfo{{Next: 15, Created: created}},
	}
	require.Equal(t, UnsavedRecords{3, cut}, f.UnsavedRecords(s))
	saved = 15
	require.Zero(t, f.UnsavedRecords(s))
	require.Equal(t, UnsavedRecords{15, created}, f.uploadableRecords(s))
	s.LogEndOffset = 16
	require.Equal(t, UnsavedRecords{1, created}, f.UnsavedRecords(s), "it may have waited long for followers")
}

func imageWithTopic(t *testing.T, id cluster.TopicID) *image.Image {
	return images.Of(t,
		command.ControllerStarted{Node: 1},
		command.ClusterCreated{ClusterID: "c"},
		command.TopicCreated{ID: id, Name: "t", Partitions: 1},
		command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{{
			Leader:   1,
			Replicas: []cluster.BrokerID{1},
			ISR:      []cluster.BrokerID{1},
			Dirs:     make([]cluster.DirectoryID, 1),
		}}},
	)
}
