package partition

import (
	"io"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestARemoteReadHasTheReadersBound(t *testing.T) {
	f := followerWithAnEndedTxn(t, tieredSettings())
	require.NoError(t, f.cutAt(2))
	f.receive(Fetched{Records: f.stored(2, 1, 1)})
	f.remote.setOffsets(0, 1, 1)
	var asked RemoteRead
	f.hookRemote().onRead = func(read RemoteRead) { asked = read }
	for committed, bound := range map[bool]cluster.Offset{true: 1, false: 2} {
		req := consumer(0)
		req.AnyReplica = true
		req.ReadCommitted = committed
		f.serve(req)
		require.Equal(t, bound, asked.Bound)
		require.Equal(t, committed, asked.Committed)
	}
}

func TestACommittedReadStopsAtATransactionThatATruncationReopens(t *testing.T) {
	f := followerWithAnEndedTxn(t, tieredSettings())
	f.hookRemote().onFloor = firstTime(func() { require.NoError(t, f.cutAt(2)) }) // the read has taken its bounds
	req := consumer(0)
	req.AnyReplica = true
	req.ReadCommitted = true
	require.EqualValues(t, 1, f.serve(req).NextOffset)
}

func TestAFollowerLeavesAnOffsetPastItsLogToTheLeader(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	req := consumer(4)
	req.AnyReplica = true
	require.ErrorIs(t, errOf(f.p.Read(req)), ErrNotLeader)
	req.PastEnd = true
	require.ErrorIs(t, errOf(f.p.Read(req)), ErrPastEnd)
	req.CurrentLeaderEpoch = 0
	require.ErrorIs(t, errOf(f.p.Read(req)), ErrFencedLeaderEpoch)
}

func TestAFollowerGetsNoBatchesThatACompactionOvertook(t *testing.T) {
	f := tieredLog(t, 1)
	f.take(ofThree(2, self))
	f.hookRemote().onFloor = firstTime(func() { require.NoError(t, f.config.Log.SetCompactedTombstonesBelow(5)) })
	r := f.serve(fetchBy(2, 0))
	require.Zero(t, r.Bytes)
	require.EqualValues(t, 5, r.TombstonesBelow)
	require.True(t, r.Again)
}

func TestANewLeaderListsNoEndBelowWhatClientsMayHaveSeen(t *testing.T) {
	f := followThreeRecords(t)
	f.take(ofThree(2, self, 2))
	for _, ts := range []int64{LatestTimestamp, MaxTimestamp, math.MaxInt64} {
		req := ListOffsetRequest{Timestamp: ts, Replica: cluster.NoBroker, CurrentLeaderEpoch: 2}
		require.ErrorIs(t, errOf(f.p.ListOffset(t.Context(), req)), ErrOffsetNotAvailable)
	}
	require.ErrorIs(t, errOf(f.p.OffsetsBefore(LatestTimestamp, 1, cluster.NoBroker)), ErrOffsetNotAvailable)
}

func TestAFollowerWithAnEpochThatTheLeaderLacksDiverges(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	f.take(ofThree(3, self, 2))
	req := fetchBy(2, 2)
	req.LastFetchedEpoch = 2
	require.Equal(t, &Divergence{LeaderEpoch: 1, EndOffset: 3}, f.serve(req).Diverging)
	req.LastFetchedEpoch = 4
	require.ErrorIs(t, errOf(f.p.Read(req)), ErrOffsetOutOfRange, "a later epoch says nothing of where to truncate")
}

// epochRemote is a catalog in which every epoch ends at offset 4.
type epochRemote struct{ *fakeRemote }

func (epochRemote) EpochEnd(
	_ cluster.TopicPartition, epoch cluster.LeaderEpoch,
) (cluster.LeaderEpoch, cluster.Offset, bool) {
	return epoch, 4, true
}

func TestTheCatalogKnowsTheEpochsBelowTheLocalList(t *testing.T) {
	f := tieredLog(t)
	require.NoError(t, f.config.Log.Reset(10, nil, nil))
	f.remote.setOffsets(0, 0, 10)
	f.p.cfg.Remote = epochRemote{f.remote}
	f.lead(5)
	for epoch, want := range map[cluster.LeaderEpoch]cluster.Offset{1: 4, 5: 10} {
		_, end, err := f.p.EpochEnd(5, epoch)
		require.NoError(t, err)
		require.Equal(t, want, end)
	}
}

func TestNoReaderGetsADeletedRecord(t *testing.T) {
	f := leadSegmentsOfFour(t)
	f.remote.publish(t, f.p, f.p.Status().Segments[0])
	f.remote.floor = 4
	f.p.publishLogStart(5) // this broker's catalog lags
	requireAll(t, map[string]error{
		"Read":        errOf(f.p.Read(consumer(2))),
		"ReadRemote":  errOf(f.p.ReadRemote(t.Context(), consumer(2))),
		"ReadDecided": errOf(f.p.ReadDecided(nil, 2, 1<<20)),
	}, ErrOffsetOutOfRange)
	first, err := f.p.FindFirstRecord(0)
	require.NoError(t, err)
	require.EqualValues(t, 5, first.Offset)
}

func TestAReaderOfTheLocalLogSkipsOnlyWhatNeitherTierHas(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	require.NoError(t, errOfPair(f.p.TrimLocal(t.Context(), 10)))
	require.ErrorIs(t, errOf(f.p.ReadDecided(nil, 0, 1<<20)), ErrOffsetOutOfRange)
	f.remote.setOffsets(0, 0, 0)
	decided, err := f.p.ReadDecided(nil, 0, 1<<20)
	require.NoError(t, err)
	require.EqualValues(t, 10, batchesOf(t, decided)[0].BaseOffset())
	require.EqualValues(t, 10, f.batchesFrom(0)[0].BaseOffset())
}

func TestAReadThatATrimOvertakesGoesToTheTier(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	f.hookRemote().onFloor = firstTime(func() { require.NoError(t, errOfPair(f.p.TrimLocal(t.Context(), 10))) })
	require.Equal(t, Remote, f.serve(consumer(0)).Tier)
}

func TestALookupByTimeThatATrimOvertakesStartsOver(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	f.hookRemote().onFloor = firstTime(func() { require.NoError(t, errOfPair(f.p.TrimLocal(t.Context(), 10))) })
	found, err := f.p.ListOffset(t.Context(), ListOffsetRequest{Replica: cluster.NoBroker, CurrentLeaderEpoch: 1})
	require.NoError(t, err)
	require.Zero(t, found.Offset)
}

func TestACopyOfBytesThatWereTruncatedMeanwhileFails(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	req := consumer(0)
	req.AnyReplica = true
	r, err := f.p.Read(req)
	require.NoError(t, err)
	require.NoError(t, f.cutAt(1))
	require.ErrorIs(t, errOf(r.CopyAndRelease()), io.ErrUnexpectedEOF)
}
