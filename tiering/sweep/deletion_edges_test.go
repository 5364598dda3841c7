package sweep

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/retention"
	"strandline/internal/cluster"
	"strandline/internal/expiry/expirytest"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

func TestARemoteSegmentExpiresOneMillisecondAfterItsAgeLimit(t *testing.T) {
	const t0 = retention.EarliestTimestamp
	now := time.UnixMilli(t0 + 1000)
	apply := func(stamp, limitMs int64) (start cluster.Offset, futureTimestamps int, next time.Time) {
		seg := catalog.Segment{UploadedMs: t0 + 900}
		seg.End = 10
		seg.Object.MaxTimestamp = stamp
		settings := config.Topic{CleanupPolicy: config.CleanupDelete, RetentionBytes: config.Unlimited}
		settings.RetentionTime = time.Duration(limitMs) * time.Millisecond
		live := func(yield func(catalog.Segment, error) bool) { yield(seg, nil) }
		start, futureTimestamps, next, err := logStartAfterRetention(retentionInput{
			now:      now,
			settings: settings,
			live:     live,
		})
		require.NoError(t, err)
		return start, futureTimestamps, next
	}
	for stamp, ageMs := range map[int64]int64{-1: 100, t0 - 1: 100, t0: 1000, t0 + 999: 1, t0 + 1001: 100} {
		start, _, _ := apply(stamp, ageMs)
		require.Zero(t, start, "timestamp %d", stamp)
		start, _, _ = apply(stamp, ageMs-1)
		require.EqualValues(t, 10, start, "timestamp %d", stamp)
	}
	start, futureTimestamps, next := apply(t0+1000, 1)
	require.Zero(t, start)
	require.Zero(t, futureTimestamps)
	require.Equal(t, time.UnixMilli(t0+1001), next)
}

func TestAnUploadedBackfillStaysForADay(t *testing.T) {
	const day = 24 * time.Hour
	uploaded := time.UnixMilli(1_800_000_000_000)
	seg := catalog.Segment{UploadedMs: uploaded.UnixMilli()}
	seg.End = 10
	seg.Object.MaxTimestamp = uploaded.Add(-30 * day).UnixMilli()
	h := retentionInput{
		now: uploaded.Add(time.Hour),
		settings: config.Topic{
			CleanupPolicy:  config.CleanupDelete,
			RetentionTime:  7 * day,
			RetentionBytes: config.Unlimited,
		},
		live: func(yield func(catalog.Segment, error) bool) { yield(seg, nil) },
	}
	start, _, next, err := logStartAfterRetention(h)
	require.NoError(t, err)
	require.Zero(t, start)
	require.Equal(t, uploaded.Add(day), next, "an idle partition must wake")

	h.now = next
	start, _, _, err = logStartAfterRetention(h)
	require.NoError(t, err)
	require.EqualValues(t, 10, start)
}

func TestAManifestOmitsWhatEndsAtEitherOfItsStarts(t *testing.T) {
	for _, m := range []*manifest.Manifest{{LogStart: 10}, {LiveStart: 10}} {
		seg := catalog.Segment{State: catalog.Expired}
		seg.End = 10
		require.True(t, coverageOf(m).omits(seg))
		seg.End = 11
		require.False(t, coverageOf(m).omits(seg))
	}
}

func TestTheOldestProtectedManifestFreesOnlyEarlierRuns(t *testing.T) {
	written := time.UnixMilli(1000)
	first := manifest.Version{Sequence: 1}
	second := manifest.Version{Sequence: 2}
	h := manifestHistory{
		manifests: []datedManifest{{version: first, since: written, unread: true}},
		runs:      []droppedRun{{"run-1", second}, {"run-2", second}},
	}
	h.setContent(&manifest.Manifest{Version: first, LogStart: 10}, "run-2")
	require.Zero(t, h.oldestProtected(written.Add(-1)))
	require.EqualValues(t, 10, h.oldestProtected(written).start)
	require.Equal(t, []string{"run-1"}, h.obsoleteKeys(h.oldestProtected(written)))
}

// sweeperWithAnObject returns a Sweeper that has not started, with a delete delay of a second and a recovery window
// of a minute. Its partition has one imported object of leader epoch 1.
func sweeperWithAnObject(t *testing.T) (*Sweeper, *tiertest.Catalog, manifest.Writer, cluster.TopicPartition) {
	tp := cluster.TopicPartition{Topic: cluster.TopicID{1}}
	store := mem.New()
	owner := location.NewOwnership(location.OwnershipConfig{Store: store, ClusterID: "c"})
	layout, err := owner.Check(t.Context())
	require.NoError(t, err)
	seg := catalogtest.Segment(0)
	seg.Location = layout.Location
	seg.LeaderEpoch = 1
	seg.Object.Imported = true
	c := tiertest.NewCatalog()
	c.SetEpoch(tp, 1)
	s := New(Config{
		Expiry:         expirytest.Clock(time.Now),
		Store:          store,
		Ownership:      owner,
		Catalog:        c,
		Responsible:    tiertest.Responsible,
		KeepsRecords:   tiertest.KeepsNoRecords,
		Clustered:      tiertest.NotClustered,
		Confirm:        tiertest.Allow,
		Submitter:      c,
		Topic:          func(cluster.TopicID) (*image.Topic, bool) { return nil, false },
		Due:            c.Due,
		DeleteDelay:    time.Second,
		RecoveryWindow: time.Minute,
	})
	for _, req := range []request.Request{
		request.BeginImport{Partition: tp, LeaderEpoch: 1, End: 20},
		request.StartSegment{Partition: tp, LeaderEpoch: 1, Span: seg.SegmentSpan, Deadline: time.Now().Add(time.Hour)},
		request.PublishSegment{Partition: tp, LeaderEpoch: 1, ID: seg.ID, Object: seg.Object},
	} {
		require.NoError(t, s.submit(t.Context(), req))
	}
	return s, c, manifest.Writer{Store: store, Layout: layout}, tp
}

func TestADeletedTopicStaysForExactlyTheRecoveryWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c, _, tp := sweeperWithAnObject(t)
		c.DeleteTopic(tp.Topic, "t", 1)
		topic := c.DeletedTopics()[0]
		require.NoError(t, s.deleteTopic(t.Context(), topic))
		time.Sleep(time.Minute - time.Millisecond)
		require.False(t, s.mayClearDeletedTopicPrefixes(topic))
		require.NoError(t, s.deleteTopic(t.Context(), topic))
		require.Zero(t, s.counts.deleted.Load())

		time.Sleep(time.Millisecond)
		require.True(t, s.mayClearDeletedTopicPrefixes(topic))
		require.NoError(t, s.deleteTopic(t.Context(), topic))
		require.EqualValues(t, 1, s.counts.deleted.Load())
		require.Empty(t, c.DeletedTopics())
	})
}

func TestAnEarlierImportStaysWhileAManifestMayListIt(t *testing.T) {
	for manifestEpoch, deleted := range map[cluster.LeaderEpoch]int64{cluster.NoLeaderEpoch: 1, 0: 1, 1: 0} {
		synctest.Test(t, func(t *testing.T) {
			s, c, w, tp := sweeperWithAnObject(t)
			if manifestEpoch != cluster.NoLeaderEpoch {
				m := manifest.Manifest{Partition: tp}
				m.Version = manifest.Version{LeaderEpoch: manifestEpoch, Sequence: 1}
				key := w.Layout.ManifestKey(tp, m.Version)
				_, err := w.Store.Put(t.Context(), key, objstore.NewBytesBody(m.Encode()), objstore.PutOptions{})
				require.NoError(t, err)
			}
			c.SetEpoch(tp, 2)
			require.NoError(t, s.submit(t.Context(), request.BeginImport{Partition: tp, LeaderEpoch: 2, End: 20}))
			time.Sleep(time.Second - time.Millisecond)
			require.NoError(t, s.deleteAbandonedImports(t.Context(), tp, 2))
			require.Zero(t, s.counts.deleted.Load())
			time.Sleep(time.Millisecond)
			require.NoError(t, s.deleteAbandonedImports(t.Context(), tp, 2))
			require.Equal(t, deleted, s.counts.deleted.Load(), "a manifest of epoch %d", manifestEpoch)
		})
	}
}

func TestAnImportsUploadIsAbandonedFromItsDeadlineOn(t *testing.T) {
	seg := catalog.Segment{State: catalog.Started, DeadlineMs: 1000}
	require.False(t, mayBeFromAbandonedImport(seg, time.UnixMilli(999)))
	require.True(t, mayBeFromAbandonedImport(seg, time.UnixMilli(1000)))
}

func TestADeletedTopicWithoutObjectsStaysForTheRecoveryWindowToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c, _, _ := sweeperWithAnObject(t)
		empty := cluster.TopicPartition{Topic: cluster.TopicID{2}}
		require.NoError(t, c.Apply(empty, catalog.LogStartEvent{Offset: 1, BatchBase: 1}))
		c.DeleteTopic(empty.Topic, "empty", 1)
		topic := c.DeletedTopics()[0]
		time.Sleep(time.Minute - time.Millisecond)
		require.NoError(t, s.deleteTopic(t.Context(), topic))
		require.Len(t, c.DeletedTopics(), 1)
		time.Sleep(time.Millisecond)
		require.NoError(t, s.deleteTopic(t.Context(), topic))
		require.Empty(t, c.DeletedTopics())
	})
}

func TestAWindowThatGrowsDuringARoundKeepsTheChosenObjects(t *testing.T) {
	for window, deleted := range map[time.Duration]int64{time.Second: 1, time.Minute: 1, time.Hour: 0} {
		synctest.Test(t, func(t *testing.T) {
			s, c, _, tp := sweeperWithAnObject(t)
			c.SetEpoch(tp, 2)
			require.NoError(t, s.submit(t.Context(), request.BeginImport{Partition: tp, LeaderEpoch: 2, End: 20}))
			dead, _, err := c.Find(tp, catalogtest.Segment(0).ID)
			require.NoError(t, err)
			s.cfg.Clustered = func() bool { return true }
			s.cfg.Topic = func(cluster.TopicID) (*image.Topic, bool) {
				return &image.Topic{Partitions: []*image.Partition{{LeaderEpoch: 2}}}, true
			}
			s.cfg.Confirm = func(context.Context) error { // the broker learns of the change as it catches up
				s.cfg.RecoveryWindow = window
				return nil
			}
			require.NoError(t, s.confirmAndDelete(t.Context(), tp, 2, []catalog.Segment{dead}))
			require.Equal(t, deleted, s.counts.deleted.Load(), "a window of %s", window)
		})
	}
}
