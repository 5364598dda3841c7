package archive_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
)

func compactInTier(t *config.Topic) {
	t.CleanupPolicy, t.TierCompacted, t.MaxCompactionLag = config.CleanupCompact, true, config.Forever
}

// demandImport does what the controller does when it tiers a compacted topic.
func (w *world) demandImport(r *tiertest.Replica) {
	r.ChangeSettings(compactInTier)
	epoch, _ := r.Leading()
	_, err := w.catalog.Submit(w.t.Context(), request.BeginImport{
		Partition:   r.TP,
		LeaderEpoch: epoch,
		End:         catalog.ImportEndUnknown,
	})
	require.NoError(w.t, err)
}

func (w *world) summary(r *tiertest.Replica) catalog.Summary {
	sum, _ := w.catalog.Summary(r.TP)
	return sum
}

func TestCompactedTopicsAreUploadedWithKeyBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		var files atomic.Int64
		w.cfg.Scratch = func(int64) (disk.File, error) { return w.fs.Create(fmt.Sprint("/scratch-", files.Add(1))) }
		table, events := w.replicas[0], w.replicas[1]
		table.ChangeSettings(compactInTier)
		table.AddSegment(20, 200)
		events.AddSegment(20, 200)
		w.start()
		w.pass(time.Minute)
		w.requireArchived(table, table.Segments()[0].Next)
		keyed, plain := w.live(table)[0].Object, w.live(events)[0].Object
		require.Greater(t, keyed.IndexPosition, keyed.SegmentBytes)
		require.Equal(t, table.Segments()[0].Bytes, keyed.SegmentBytes)
		require.Equal(t, plain.IndexPosition, plain.SegmentBytes)
		require.False(t, keyed.Imported)
		require.Zero(t, w.summary(table).Floor)
	})
}

func TestMaximumLagOverrulesTheCopyLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		r.ChangeSettings(compactInTier)
		r.ChangeSettings(func(t *config.Topic) { t.TierCopyLag, t.TierCopyLagBytes = config.Forever, -1 })
		r.AddSegment(3, 10)
		w.start()
		w.pass(time.Minute)
		require.Empty(t, w.live(r))
		r.ChangeSettings(func(t *config.Topic) { t.MaxCompactionLag = time.Hour })
		w.pass(time.Minute)
		require.Len(t, w.live(r), 1)
	})
}

func TestImportJoinsEmptySegmentsAndStartsAgainInEachEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		var s [5]*tiertest.Segment
		for i := range s {
			s[i] = r.AddSegment(3, 10)
		}
		r.KeepBatches(s[0], 0)
		r.KeepBatches(s[1], 1)
		r.KeepBatches(s[2], 0)
		r.SetLogStartOffset(s[1].Batches[0].NextOffset()) // in the gap at the end of a segment
		r.SetLastStableOffset(s[3].Next)
		w.demandImport(r)
		r.ChangeSettings(func(t *config.Topic) { t.TierCopyLag, t.TierCopyLagBytes = config.Forever, -1 })
		var lost atomic.Bool
		w.catalog.Refuse = func(req request.Request, done bool) error {
			if _, ok := req.(request.BeginImport); ok && done && !lost.Swap(true) {
				return request.ErrOutcomeUnknown
			}
			return nil
		}
		w.start()
		w.pass(time.Minute)
		first := w.live(r)
		require.Len(t, first, 1)
		require.Equal(t, []cluster.Offset{r.LogStartOffset(), s[3].Next}, []cluster.Offset{first[0].Base, first[0].End})
		require.Equal(t, s[4].Next, w.summary(r).ImportEnd)

		r.SetLeader(2, true)
		r.SetLastStableOffset(s[4].Next)
		w.pass(time.Minute)
		w.requireArchived(r, s[4].Next)
		require.False(t, w.summary(r).Importing())
		require.Equal(t, s[4].Next, w.summary(r).Floor)
		for _, object := range w.live(r) {
			require.True(t, object.Object.Imported)
			require.NotEqual(t, first[0].ID, object.ID)
		}

		r.SetLeader(3, true)
		r.ChangeSettings(func(t *config.Topic) { t.TierCopyLag = 0 })
		end := r.AddSegment(3, 10).Next
		w.pass(time.Minute)
		w.requireArchived(r, end)
		require.Equal(t, s[4].Next, w.summary(r).Floor, "an import that has ended is not repeated")
		require.False(t, w.live(r)[2].Object.Imported)
	})
}

func TestImportOfAnEmptyLogEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		w.replicas[1].SetLogStartOffset(100)
		for _, r := range w.replicas {
			w.demandImport(r)
		}
		w.start()
		w.pass(time.Minute)
		for _, r := range w.replicas {
			require.False(t, w.summary(r).Importing())
			require.Equal(t, r.LogStartOffset(), w.summary(r).LogStart)
		}
	})
}

func TestFormerlyCompactedLogIsImported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		r.SetCompacted(r.AddSegment(3, 10).Next, 0)
		end := r.AddSegment(3, 10).Next
		var old atomic.Bool
		old.Store(true)
		w.catalog.Refuse = func(req request.Request, _ bool) error {
			if _, ok := req.(request.BeginImport); ok && old.Load() {
				return request.Refuse(request.ErrUnsupportedFeatureLevel, "upgrade node 3")
			}
			return nil
		}
		w.start()
		w.pass(time.Minute)
		require.Zero(t, w.store.puts.Load())
		require.Contains(t, w.a.Status()[0].LastError.Text, "upgrade node 3")
		old.Store(false)
		w.pass(time.Minute)
		w.requireArchived(r, end)
		require.Equal(t, end, w.summary(r).Floor)
	})
}

// The first leader was never compacted. Its successor has removed a tombstone whose
// value the first one uploaded.
func TestLeaderThatLostTombstonesReplacesItsPredecessorsObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		r.SetLastStableOffset(0)
		uploaded, end := r.AddSegment(3, 10).Next, r.AddSegment(3, 10).Next
		r.SetLastStableOffset(uploaded)
		w.start()
		w.pass(time.Minute)
		old := w.live(r)[0]
		r.SetCompacted(end, end)
		r.SetLeader(2, true)
		r.SetLastStableOffset(end)
		w.pass(time.Minute)
		w.requireArchived(r, end)
		require.NotEqual(t, old.ID, w.live(r)[0].ID)
		require.Equal(t, end, w.summary(r).Floor)
	})
}

func TestLeaderWithoutTheHeadOfTheLogImportsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		head, end := r.AddSegment(3, 10).Next, r.AddSegment(3, 10).Next
		r.DropLocal(head)
		w.demandImport(r)
		w.start()
		w.pass(time.Minute)
		require.Zero(t, w.store.puts.Load())
		require.Zero(t, w.summary(r).LogStart)
		require.Regexp(t, "lacks the offsets.*start any stopped replica.*if none does.*delete the records",
			w.a.Status()[0].LastError.Text)
		r.SetLogStartOffset(head)
		w.pass(time.Minute)
		w.requireArchived(r, end)
	})
}

func TestAnImportWaitsUntilOtherBrokersFindItsObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		var shared atomic.Bool
		w.cfg.ConfirmRewrite = func(context.Context, location.Object) error {
			if !shared.Load() {
				return location.ErrUnconfirmed
			}
			return nil
		}
		r := w.replicas[0]
		r.AddSegment(20, 200)
		w.demandImport(r)
		w.start()
		w.pass(time.Minute)
		require.Zero(t, w.summary(r).LiveCount)
		shared.Store(true)
		w.pass(time.Minute)
		require.True(t, w.live(r)[0].Object.Imported)
	})
}
