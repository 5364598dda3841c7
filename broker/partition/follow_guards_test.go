package partition

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

func TestAnAnswerForAnotherOffsetIsIgnored(t *testing.T) {
	for _, tombstonesBelow := range []cluster.Offset{0, 9} { // with and without the locks of a truncation
		f := followerWith(t, testSettings(), 3)
		require.NoError(t, f.cutAt(1))
		late := Fetched{LeaderEpoch: 1, Offset: 3, Records: f.stored(3, 1, 1), TombstonesBelow: tombstonesBelow}
		require.NoError(t, f.p.AppendFetched(late))
		require.EqualValues(t, 1, f.p.LogEndOffset())
	}
}

func TestAFollowerReplacesWhatAFetchedBatchOverlaps(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	merged := f.stored(1, 1, 4)
	f.receive(Fetched{Records: merged})
	require.EqualValues(t, 1, f.p.LogEndOffset())
	f.receive(Fetched{Records: merged})
	require.EqualValues(t, 5, f.p.LogEndOffset())
}

func TestAFollowerThatStartsInsideABatchDoesNotShowItsDeletedRecords(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	require.NoError(t, f.p.RestartAtLogStart(1, 2))
	f.receive(Fetched{Records: f.stored(0, 1, 4), HighWatermark: 4})
	require.Equal(t, readBounds{2, 4, 4, 4}, f.p.bounds())
}

func TestAFollowerDropsOnlyATailThatNoLeaderCanCheck(t *testing.T) {
	for _, c := range []struct {
		name              string
		epoch             cluster.LeaderEpoch
		mark, leaderStart cluster.Offset
		drops             bool
	}{
		{"an uncommitted tail of an earlier epoch", 2, 1, 3, true},
		{"the leader has its last record", 2, 1, 2, false},
		{"it is committed", 2, 3, 3, false},
		{"it came from this leader", 1, 1, 3, false},
	} {
		f := followerWith(t, testSettings(), 0)
		f.receive(Fetched{Records: f.stored(0, 1, 3), HighWatermark: c.mark})
		require.NoError(t, f.ledBy(2, c.epoch))
		f.receive(Fetched{LogStartOffset: c.leaderStart})
		require.Equal(t, c.drops, f.p.LogState().Cuts > 0, c.name)
	}
}

func TestAFollowerWithAFullDiskTakesOnlyMarkersAndInternalTopics(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	f.p.cfg.DiskFull = func() bool { return true }
	f.receive(Fetched{Records: slices.Concat(storedMarker(0, 1), f.stored(1, 1, 1)), HighWatermark: 2})
	require.Equal(t, readBounds{0, 1, 1, 1}, f.p.bounds())
	f.p.cfg.Topic = "__consumer_offsets"
	f.receive(Fetched{Records: f.stored(1, 1, 1)})
	require.EqualValues(t, 2, f.p.LogEndOffset())
}

func TestATruncationEndsWhereTheEpochEndsInEitherLog(t *testing.T) {
	f := followerWith(t, testSettings(), 2)
	require.NoError(t, f.ledBy(2, 4))
	f.receive(Fetched{Records: f.stored(2, 3, 1)})
	require.ErrorIs(t, f.p.TruncateToLeader(4, Divergence{LeaderEpoch: 1, EndOffset: -1}), ErrOffsetOutOfRange)
	require.EqualValues(t, 3, f.p.LogEndOffset())
	require.NoError(t, f.p.TruncateToLeader(4, Divergence{LeaderEpoch: 1, EndOffset: 9}))
	require.EqualValues(t, 2, f.p.LogEndOffset())
}

func TestATruncationBelowTheLogStartBringsNoDeletedRecordBack(t *testing.T) {
	for _, to := range []cluster.Offset{1, 3} { // below the log start, and in the batch that holds it
		f := followerWith(t, testSettings(), 0)
		f.receive(Fetched{Records: f.stored(0, 1, 4), HighWatermark: 4, LogStartOffset: 2})
		require.NoError(t, f.cutAt(to))
		require.Equal(t, readBounds{2, 2, 2, 2}, f.p.bounds())
	}
}

func TestARestartAtTheLeadersLogStartDiscardsNoRecordAboveIt(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	for _, start := range []cluster.Offset{-1, 0, 2, 3} {
		require.ErrorIs(t, f.p.RestartAtLogStart(1, start), ErrOffsetOutOfRange)
		require.Equal(t, readBounds{0, 3, 3, 3}, f.p.bounds())
	}
	file := &startFile{}
	f.p.cfg.Checkpoint = file
	require.NoError(t, f.p.RestartAtLogStart(1, 7))
	require.Equal(t, readBounds{7, 7, 7, 7}, f.p.bounds())
	require.EqualValues(t, 7, file.start)
	require.ErrorIs(t, f.p.RestartAtLogStart(1, -1), ErrOffsetOutOfRange, "nor does an empty log take no offset")
}

func TestTheCheckpointsAreLoweredBeforeTheLogIsShortened(t *testing.T) {
	f := followerWith(t, testSettings(), 2)
	require.NoError(t, f.p.Roll())
	f.receive(Fetched{Records: slices.Concat(f.stored(2, 1, 1), f.stored(3, 1, 2)), HighWatermark: 5})
	f.p.FlushForClose()
	whole := Checkpoints{0, 5, 5}
	require.Equal(t, whole, f.p.Checkpoints())

	var lowered, periodic Checkpoints
	failure := errors.New("the checkpoint cannot be written")
	f.p.cfg.Lower = func(to Checkpoints) error {
		lowered, periodic = to, f.p.Checkpoints()
		return failure
	}
	require.ErrorIs(t, f.cutAt(4), failure)
	require.Equal(t, Checkpoints{noOffsetCap, 2, 3}, lowered, "the segment and the batch that hold the offset")
	require.Equal(t, Checkpoints{0, 2, 3}, periodic)
	require.Equal(t, whole, f.p.Checkpoints(), "the log is unchanged")

	failure = nil
	f.fs.SetInjector(disktest.FailFrom(0, disktest.OpTruncate))
	require.ErrorIs(t, f.cutAt(4), ErrStorage)
	require.Equal(t, Checkpoints{0, 2, 3}, f.p.Checkpoints(), "the log failed midway")
}

func TestARestartBelowTheLogStartLowersItsCheckpoint(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	require.NoError(t, f.p.RestartAtLogStart(1, 7))
	var periodic Checkpoints
	f.p.cfg.Lower = func(Checkpoints) error {
		periodic = f.p.Checkpoints()
		return nil
	}
	require.NoError(t, f.p.RestartAtLogStart(1, 2))
	require.Equal(t, Checkpoints{2, 0, 2}, periodic)
	require.Equal(t, readBounds{2, 2, 2, 2}, f.p.bounds())
}

func TestATruncationIntoAGapLowersTheWatermarksToTheLogEnd(t *testing.T) {
	f := followerWith(t, testSettings(), 1)
	f.receive(Fetched{Records: f.stored(5, 1, 1), HighWatermark: 6})
	require.NoError(t, f.cutAt(3))
	require.Equal(t, readBounds{0, 1, 1, 1}, f.p.bounds())
}

func TestATruncationBelowTheLocalLogLeavesNoRecoveryPoint(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	require.NoError(t, errOfPair(f.p.TrimLocal(t.Context(), 10)))
	require.NoError(t, f.ledBy(2, 2))
	var lowered Checkpoints
	f.p.cfg.Lower = func(to Checkpoints) error {
		lowered = to
		return nil
	}
	require.NoError(t, f.cutAt(5))
	require.Equal(t, Checkpoints{noOffsetCap, 0, 5}, lowered)
	require.Equal(t, readBounds{0, 5, 5, 5}, f.p.bounds())
}

func TestRefetchRemovesTheDamageAndWhatFollowsIt(t *testing.T) {
	f := followerWith(t, testSettings(), 4)
	require.NoError(t, f.p.SealAndSync(t.Context()))
	f.p.flushers.Wait()
	f.spoil(0, int64(len(f.batch(1))+70))
	_, err := f.p.CheckCopy(CopyCheck{Verify: true})
	require.True(t, isDamage(err), err)
	require.True(t, f.p.HasDamagedSegment())
	require.NoError(t, f.p.Refetch(1, 3))
	require.Equal(t, readBounds{0, 1, 1, 1}, f.p.bounds())
	require.Empty(t, f.p.Damage())
}

func TestRefetchFromBelowTheLocalLogLowersTheLogStart(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	require.NoError(t, f.p.RestartAtLogStart(1, 7))
	require.NoError(t, f.p.Refetch(1, 2))
	require.Equal(t, readBounds{2, 2, 2, 2}, f.p.bounds())
}

func TestARestartFromTheTierKeepsALogThatIsStillNeeded(t *testing.T) {
	f := tieredLog(t, 1, 1)
	require.NoError(t, f.ledBy(2, 5))
	f.publishOthers(t, 1)
	require.ErrorIs(t, f.p.RestartFromTier(t.Context(), 5), ErrRemote, "the log is longer than the tier")

	f.publishOthers(t, 1, 1, 1)
	require.False(t, f.p.ShouldRestartFromTier(), "it has records, and asks its leader first")
	f.hookRemote().repairing = true
	require.ErrorIs(t, f.p.RestartFromTier(t.Context(), 5), ErrRemote, "it has the only good copy of an object")
	require.Zero(t, f.p.LocalLogStartOffset())
}

func TestTheSchemasAreCopiedFromTheLeader(t *testing.T) {
	f := tieredLog(t)
	f.publishOthers(t, 1)
	f.p.cfg.Topic = cluster.SchemasTopic
	require.False(t, f.p.ShouldRestartFromTier())
}

func TestATruncationCommitsNothing(t *testing.T) {
	f := followThreeRecords(t)
	var periodic Checkpoints
	f.p.cfg.Lower = func(Checkpoints) error {
		periodic = f.p.Checkpoints()
		return nil
	}
	require.NoError(t, f.cutAt(2))
	require.Equal(t, readBounds{0, 1, 1, 2}, f.p.bounds())
	require.Equal(t, Checkpoints{0, 0, 1}, periodic)
	require.NoError(t, f.p.RestartAtLogStart(1, 9))

	var during cluster.Offset
	f.beforeDiskChange(func() { during = f.p.LastStableOffset() })
	require.NoError(t, f.p.RestartAtLogStart(1, 4))
	require.EqualValues(t, 4, during, "the last stable offset falls before the log does")
}

func TestATruncationFindsDamageInTheBatchAtTheCut(t *testing.T) {
	f := followerWith(t, testSettings(), 4)
	require.NoError(t, f.p.SealAndSync(t.Context()))
	f.p.flushers.Wait()
	f.spoil(0, int64(len(f.batch(1))))
	require.True(t, isDamage(f.cutAt(2)))
	require.EqualValues(t, 4, f.p.LogEndOffset())
}

func TestAFollowerTakesTheTombstoneBoundOfItsPresentLeader(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	f.receive(Fetched{Records: f.stored(0, 1, 2), TombstonesBelow: 8})
	f.receive(Fetched{Records: f.stored(2, 1, 1)})
	require.EqualValues(t, 2, f.p.CompactedTombstonesBelow())
	f.receive(Fetched{Records: f.stored(3, 1, 1), TombstonesBelow: 8})
	require.Zero(t, f.p.LogEndOffset(), "this leader has removed tombstones since")
}

func TestAFollowerThatDivergesFromTheTierRestartsFromIt(t *testing.T) {
	f := tieredLog(t, 1, 2, 2, 2)
	require.NoError(t, f.ledBy(2, 5))
	f.publishOthers(t, 1, 3, 3)
	require.NoError(t, f.p.RestartFromTier(t.Context(), 5))
	require.Equal(t, readBounds{0, 30, 30, 30}, f.p.bounds())
}

func TestASwappedLogTakesTheNextAppend(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.append(f.batch(2))
	var fresh *locallog.Log
	require.NoError(t, f.p.SwapLog(0, func(*locallog.Log) (_ *locallog.Log, err error) {
		fresh, err = locallog.Open(locallog.Config{FS: f.crash.Kill(), Dir: dir, Settings: LogSettings(f.p.Settings())})
		return fresh, err
	}))
	f.append(f.batch(1))
	require.EqualValues(t, 3, fresh.EndOffset())
}

func TestAnOpenTransactionAboveTheRemovedTombstonesIsNoReasonToCopyAgain(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	f.receive(Fetched{Records: f.stored(0, 1, 1, idempotent(0, 0, 0), inTxn)})
	f.receive(Fetched{Records: f.stored(1, 1, 1), Basis: CompactionBasis{End: 2, Epoch: 1}})
	require.EqualValues(t, 2, f.p.LogEndOffset())
}

func TestATruncationRaisesNoRecoveryPoint(t *testing.T) {
	f := followerWith(t, testSettings(), 1)
	f.sealUnsynced()
	f.receive(Fetched{Records: f.stored(1, 1, 1)})
	periodic := Checkpoints{RecoveryPoint: cluster.NoOffset}
	f.p.cfg.Lower = func(Checkpoints) error {
		periodic = f.p.Checkpoints()
		return nil
	}
	require.NoError(t, f.cutAt(1))
	require.Zero(t, periodic.RecoveryPoint)
}

func TestTheBatchesBeforeAnInvalidOneAreKept(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	f.receive(Fetched{Records: slices.Concat(f.stored(0, 1, 1), f.stored(1, 2, 1))})
	require.EqualValues(t, 1, f.p.LogEndOffset())
}
