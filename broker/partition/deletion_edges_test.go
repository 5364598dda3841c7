package partition

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

func tieredFixture(t *testing.T) *fixture {
	settings := testSettings()
	settings.Tiered = true
	return newFixture(t, settings)
}

func (r *fakeRemote) setOffsets(start, floor, end cluster.Offset) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.known = true
	r.start = start
	r.floor = floor
	r.end = end
}

// leadSegmentsOfFour returns a tiered leader with the sealed segments [0, 4) and [4, 8), and the active one [8, 12).
// Each batch has two records.
func leadSegmentsOfFour(t *testing.T) *fixture {
	f := tieredFixture(t)
	f.lead(1)
	for range 3 {
		require.NoError(t, f.p.Roll())
		f.append(f.batch(2))
		f.append(f.batch(2))
	}
	f.p.flushers.Wait()
	return f
}

// followThreeRecords returns a tiered follower with three records, of which it knows the first to be committed.
func followThreeRecords(t *testing.T) *fixture {
	f := tieredFixture(t)
	require.NoError(t, f.ledBy(2, 1))
	for offset := range cluster.Offset(3) {
		b := f.batch(1, func(o *recordbatch.Options) { *o = recordbatch.Options{BaseOffset: offset, LeaderEpoch: 1} })
		require.NoError(t, f.p.AppendFetched(Fetched{LeaderEpoch: 1, Offset: offset, Records: b, HighWatermark: 1}))
	}
	return f
}

func TestTrimsRemoveOnlyWhatIsBothAskedForAndUploaded(t *testing.T) {
	for uploaded := range cluster.Offset(6) {
		for below := range cluster.Offset(6) {
			limit := min(uploaded, below)
			f := leadSegmentsOfFour(t)
			f.remote.setOffsets(0, 0, uploaded)
			_, _, err := f.p.TrimLocal(t.Context(), below)
			require.NoError(t, err)
			require.Equal(t, limit-limit%4, f.p.LocalLogStartOffset(), "whole segments")

			f = leadSegmentsOfFour(t)
			f.remote.setOffsets(0, 0, uploaded)
			freed, err := f.p.TrimWithinSegment(t.Context(), below, 1<<20)
			require.NoError(t, err)
			require.Equal(t, limit-limit%2, f.p.LocalLogStartOffset(), "whole batches")
			require.EqualValues(t, int(limit/2)*len(f.batch(2)), freed)
		}
	}
}

func TestATrimWithinASegmentCopiesAtMostItsLimit(t *testing.T) {
	f := leadSegmentsOfFour(t)
	f.remote.setOffsets(0, 0, 8)
	batchBytes := int64(len(f.batch(2)))
	freed, err := f.p.TrimWithinSegment(t.Context(), 2, batchBytes-1)
	require.NoError(t, err)
	require.Zero(t, freed)
	freed, err = f.p.TrimWithinSegment(t.Context(), 2, batchBytes)
	require.NoError(t, err)
	require.Equal(t, batchBytes, freed)
}

func TestATrimWithinASegmentCanEmptyTheLog(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.append(f.batch(2))
	_, err := f.p.DeleteRecords(t.Context(), 2)
	require.NoError(t, err)
	freed, err := f.p.TrimWithinSegment(t.Context(), 2, 0)
	require.NoError(t, err)
	require.EqualValues(t, len(f.batch(2)), freed)
}

func TestTheFloorRemovesTheUploadedSegmentsThatStartBelowIt(t *testing.T) {
	for _, c := range []struct{ floor, uploaded, localStart cluster.Offset }{
		{0, 8, 0}, {1, 8, 4}, {4, 8, 4}, {5, 8, 8}, {5, 7, 4}, {8, 12, 8},
	} {
		f := leadSegmentsOfFour(t)
		f.remote.setOffsets(0, c.floor, c.uploaded)
		_, _, err := f.p.TrimBelowFloor(t.Context())
		require.NoError(t, err)
		require.Equal(t, c.localStart, f.p.LocalLogStartOffset(), "%+v", c)
		require.EqualValues(t, 8, f.p.log.ActiveBase(), "%+v", c)
	}
}

func TestALogShorterThanTheTierKeepsItsUncommittedEnd(t *testing.T) {
	f := followThreeRecords(t)
	f.remote.setOffsets(0, 0, 3)
	require.EqualValues(t, 3, f.p.localDeletionLimit(f.p.HighWatermark()))
	f.remote.setOffsets(0, 0, 4)
	require.EqualValues(t, 1, f.p.localDeletionLimit(f.p.HighWatermark()))
	f.p.cfg.Remote = uncheckedRemote{f.remote}
	require.Zero(t, f.p.localDeletionLimit(f.p.HighWatermark()), "this broker has not seen the objects")
	f.p.publishLogStart(1)
	require.EqualValues(t, 1, f.p.localDeletionLimit(f.p.HighWatermark()), "deleted records need no object")
}

func TestANewLeaderWaitsToDeleteOnlyWhatMayBeCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := followThreeRecords(t)
		both := []cluster.BrokerID{self, 2}
		elected := Leadership{Leader: self, LeaderEpoch: 2, Replicas: both, ISR: both}
		require.NoError(t, become(t.Context(), f.p, elected))
		deleteBelow := func(offset cluster.Offset) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := f.p.DeleteRecords(ctx, offset)
			return err
		}
		require.NoError(t, deleteBelow(0))
		require.NoError(t, deleteBelow(1))
		require.ErrorIs(t, deleteBelow(2), context.DeadlineExceeded)
		require.ErrorIs(t, deleteBelow(3), context.DeadlineExceeded)
		require.ErrorIs(t, deleteBelow(4), ErrOffsetOutOfRange)
		require.EqualValues(t, 1, f.p.LogStartOffset())

		f.lead(3)
		require.NoError(t, deleteBelow(cluster.NoOffset))
		require.EqualValues(t, 3, f.p.LogStartOffset())
	})
}

func TestTheCatalogsHigherLogStartWins(t *testing.T) {
	f := leadSegmentsOfFour(t)
	f.remote.setOffsets(4, 0, 8)
	start, err := f.p.AdvanceLogStart(t.Context(), 2)
	require.NoError(t, err)
	require.EqualValues(t, 4, start)
	f.remote.down = errors.New("no controller")
	_, err = f.p.AdvanceLogStart(t.Context(), 4)
	require.NoError(t, err, "a repeat needs no controller")
}

func TestADivergenceAtTheLogEndIsNoTruncation(t *testing.T) {
	f := followThreeRecords(t)
	require.NoError(t, f.p.TruncateToLeader(1, Divergence{LeaderEpoch: 1, EndOffset: 3}))
	require.Zero(t, f.p.cfg.Counters.Truncations.Load())
}

func TestATrimIntoAGapStopsAtItsOffset(t *testing.T) {
	settings := testSettings()
	settings.CleanupPolicy |= config.CleanupCompact
	f := newFixture(t, settings)
	for _, offset := range []cluster.Offset{0, 5} {
		b := f.batch(1, func(o *recordbatch.Options) { o.BaseOffset = offset })
		_, err := f.config.Log.AppendReplicated(b)
		require.NoError(t, err)
	}
	f.lead(1)
	_, err := f.p.DeleteRecords(t.Context(), 3)
	require.NoError(t, err)
	_, err = f.p.TrimWithinSegment(t.Context(), 3, 1<<20)
	require.NoError(t, err)
	require.EqualValues(t, 3, f.p.LocalLogStartOffset())
}

func TestATruncationDropsALogStartThatIsNotAdoptedYet(t *testing.T) {
	for end, start := range map[cluster.Offset]cluster.Offset{3: 3, 1: 0} {
		f := followThreeRecords(t)
		f.p.mu.Lock()
		f.p.mu.leaderStart = leaderLogStart{offset: 3, running: true} // its goroutine has not had its turn
		f.p.mu.Unlock()
		require.NoError(t, f.p.TruncateToLeader(1, Divergence{LeaderEpoch: 1, EndOffset: end}))
		f.p.followLogStart()
		require.Equal(t, start, f.p.LogStartOffset(), "the log ends at %d", end)
	}
}
