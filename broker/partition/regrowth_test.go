package partition

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/hold"
)

// tail is a wholeLog that has lost the two segments below the floor.
func tail(t *testing.T) *fixture {
	f := wholeLog(t)
	f.loseHead()
	require.EqualValues(t, 20, f.p.LocalLogStartOffset())
	return f
}

func (f *fixture) loseHead() {
	f.keepWholeLogs(false)
	f.trimBelowFloor()
	require.False(f.t, f.p.NeedsBackfill())
	f.keepWholeLogs(true)
}

// localBases returns the base offset of each batch on the disk.
func (f *fixture) localBases() (bases []cluster.Offset) {
	_, err := f.p.log.raw().Headers(0, f.p.LogEndOffset(), func(h segment.Header) bool {
		bases = append(bases, h.Base)
		return true
	})
	require.NoError(f.t, err)
	return bases
}

// P14, P10.
func TestATailGrowsBack(t *testing.T) {
	f := tail(t)
	require.True(t, f.p.ShouldRegrow())
	require.NoError(t, f.p.Backfill(t.Context()))
	require.True(t, f.p.HasWholeLog())
	require.False(t, f.p.ShouldRegrow())
	f.requireWhole(0)
	require.True(t, f.p.log.raw().TakeBasisDropped(), "the key index is void")
	require.EqualValues(t, 20, f.p.CompactedTombstonesBelow(), "a batch may have lost tombstones and kept its offsets")
}

func TestTheHeadMayEndInAGap(t *testing.T) {
	f := tail(t)
	f.remote.batches = slices.Delete(f.remote.batches, 1, 2)
	require.NoError(t, f.p.Backfill(t.Context()))
	require.Equal(t, []cluster.Offset{0, 20, 30}, f.localBases())
}

func TestATailWaitsWhileItsCatalogMayBeStaleOrEndsBeforeIt(t *testing.T) {
	f := tail(t)
	f.p.cfg.Withheld = func(cluster.TopicPartition) *hold.Hold { return &hold.Hold{} }
	require.False(t, f.p.NeedsBackfill())

	f = tail(t)
	f.remote.end = 10
	require.False(t, f.p.NeedsBackfill())
	require.ErrorIs(t, f.p.CheckRegrowth(), errTierEndsBeforeTail)
}

// P21.
func TestAnAttachedReplicaDoesNotGrowBack(t *testing.T) {
	f := attachedReplica(t, self)
	f.keepWholeLogs(true)
	require.False(t, f.p.HasWholeLog())
	require.False(t, f.p.ShouldRegrow())
}

// P14.
func TestIncompleteSegmentsLeaveBeforeATailGrowsBack(t *testing.T) {
	for name, spoil := range map[string]func(*fixture){
		"it has removed tombstones": func(f *fixture) {
			require.NoError(t, f.removeRecords(10, 30, 15))
			_, _, err := f.p.GiveUpWholeLog(t.Context())
			require.NoError(t, err)
		},
		"it has lost a segment": func(f *fixture) {
			require.NoError(t, f.p.Close(true))
			require.NoError(t, f.fs.Remove(dir+"/"+segment.Name(10, segment.LogSuffix)))
			f.open(locallog.Config{CleanStop: true, RemoteEnd: 30})
			f.lead(2)
		},
		"it has a bad block": func(f *fixture) {
			f.spoil(10, 0)
			_, _ = f.read(consumer(10))
		},
	} {
		f := wholeLog(t)
		f.remote.floor = 0
		spoil(f)
		require.ErrorIs(t, f.p.CheckRegrowth(), errTailIsIncomplete, name)
		require.False(t, f.p.NeedsBackfill(), name)
		require.EqualValues(t, 20, f.trimBelowFloor(), name)
		require.NoError(t, f.p.Backfill(t.Context()), name)
		require.True(t, f.p.HasWholeLog(), name)
		require.Equal(t, []cluster.Offset{0, 10, 20, 30}, f.localBases(), name)
	}
}

func TestALostFirstSegmentIsForgottenOnceTheHeadIsBack(t *testing.T) {
	f := wholeLog(t)
	require.NoError(t, f.removeRecords(20, 30, 0)) // writes the inventory
	f.remote.floor = 0
	reopen := func(change func()) {
		require.NoError(t, f.p.Close(true))
		change()
		f.open(locallog.Config{CleanStop: true, RemoteEnd: 30})
	}
	reopen(func() {
		for _, base := range []cluster.Offset{0, 10} {
			require.NoError(t, f.fs.Remove(dir+"/"+segment.Name(base, segment.LogSuffix)))
		}
	})
	require.NotEmpty(t, f.p.log.raw().Holes())
	require.NoError(t, f.p.Backfill(t.Context()))
	reopen(func() {})
	require.True(t, f.p.HasWholeLog())
}

// P14.
func TestTheCopyStartsAgainIfTheTierMayHaveLostATombstone(t *testing.T) {
	for name, c := range map[string]struct {
		before, during func(*fakeRemote)
		want           error
	}{
		"the purge point moves": {func(*fakeRemote) {}, func(r *fakeRemote) { r.purgePoint = 10 }, errPurgedDuringCopy},
		"it moves within the tail": {
			func(r *fakeRemote) { r.purgePoint = 20 }, func(r *fakeRemote) { r.purgePoint = 30 }, nil,
		},
		"an import ends": {func(r *fakeRemote) { r.floor = 0 }, func(r *fakeRemote) { r.floor = 30 }, errPurgedDuringCopy},
	} {
		f := tail(t)
		c.before(f.remote)
		f.hookRemote().onRead = func(RemoteRead) { c.during(f.remote) }
		require.ErrorIs(t, f.p.Backfill(t.Context()), c.want, name)
		require.Equal(t, c.want == nil, f.p.HasWholeLog(), name)
		require.NoError(t, f.p.Backfill(t.Context()), name)
		require.True(t, f.p.HasWholeLog(), name)
	}
}

// P16. Otherwise the copy of a busy topic would never end.
func TestATailKeepsItsFirstSegmentDuringTheCopy(t *testing.T) {
	f := tail(t)
	f.hookRemote().onRead = func(RemoteRead) {
		f.remote.floor = 30
		require.EqualValues(t, 20, f.trimBelowFloor())
	}
	f.remote.down = errors.New("store down")
	require.ErrorIs(t, f.p.Backfill(t.Context()), ErrRemote)
	require.EqualValues(t, 30, f.trimBelowFloor())
}

func TestWorkThatBeganBeforeTheHeadCameBackStartsOver(t *testing.T) {
	f := wholeLog(t)
	var rw *locallog.Rewrite
	changes, err := f.p.RunCopyStep(func(log *locallog.Log) (err error) {
		rw, err = log.BeginRewrite(20, 30)
		return err
	})
	require.NoError(t, err)
	f.loseHead()
	require.NoError(t, f.p.Backfill(t.Context()))
	rw.RelyOn(30)
	require.ErrorIs(t, f.p.InstallRewrite(rw, 25), locallog.ErrSourceChanged, "the head may have the tombstone's value")
	require.ErrorIs(t, f.p.SwapLog(changes, nil), locallog.ErrSourceChanged)
}

// tailWithTxns has uploaded and lost a record each of producers 0 and 1, and the commit of 1. It has the abort of 0.
func tailWithTxns(t *testing.T) *fixture {
	f := tieredLog(t)
	f.lead(1)
	for producer := range cluster.ProducerID(2) {
		require.NoError(t, verified(t, f.p, txnWrite{ProducerID: producer})())
	}
	mustMark(t, f.p, Marker{ProducerID: 1, Commit: true})
	require.NoError(t, f.p.Roll())
	mustMark(t, f.p, Marker{ProducerID: 0})
	f.p.flushers.Wait()
	var err error
	f.remote.aborted, err = f.p.AbortedTxns(0, 3)
	require.NoError(t, err)
	f.remote.publish(t, f.p, f.p.Status().Segments[0])
	f.remote.floor = 3
	f.loseHead()
	return f
}

func TestTheHeadComesBackWithoutAbortedRecords(t *testing.T) {
	f := tailWithTxns(t)
	require.NoError(t, f.p.Backfill(t.Context()))
	require.Equal(t, []cluster.Offset{1, 2, 3}, f.localBases())
}

func TestAHeadNeedsTheMarkersOfItsTransactions(t *testing.T) {
	f := tailWithTxns(t)
	batches := f.remote.batches
	f.remote.batches = []recordbatch.Batch{batches[1], f.batch(1)}
	f.remote.batches[1].SetBaseOffset(2)
	require.ErrorIs(t, f.p.Backfill(t.Context()), errCopyLacksMarker)

	f.remote.batches, f.remote.aborted = batches, nil
	require.NoError(t, f.p.Backfill(t.Context()), "producer 0 has its marker in the tail")
}
