package partition

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/internal/hold"
)

func TestNoUncommittedRecordIsDeleted(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2))
	f.submit(f.batch(2))
	require.ErrorIs(t, errOf(f.p.AdvanceLogStart(t.Context(), 1)), ErrOffsetOutOfRange)
	require.ErrorIs(t, errOf(f.p.DeleteRecords(t.Context(), 1)), ErrOffsetOutOfRange)
	require.Equal(t, readBounds{0, 0, 0, 2}, f.p.bounds())
}

func TestALogStartIsPublishedAfterTheSyncAndTheCheckpoint(t *testing.T) {
	for _, leads := range []bool{true, false} {
		f := followerWith(t, testSettings(), 3)
		var result, failure error
		raise := func() { f.receive(Fetched{LogStartOffset: 2, OnLogStart: func(err error) { result = err }}) }
		if leads {
			f.lead(2)
			raise = func() { result = errOf(f.p.AdvanceLogStart(t.Context(), 2)) }
		}
		var during Checkpoints
		f.p.cfg.Checkpoint = persistFunc(func(cluster.Offset) error {
			during = f.p.Checkpoints()
			return failure
		})
		failure = errors.New("the checkpoint cannot be written")
		raise()
		require.ErrorIs(t, result, failure)
		require.Equal(t, Checkpoints{0, 3, 3}, during)
		require.Zero(t, f.p.LogStartOffset())
		failure = nil
		raise()
		require.NoError(t, result)
		require.EqualValues(t, 2, f.p.LogStartOffset())
	}
}

func TestAFailedSyncStopsADeletion(t *testing.T) {
	leader, follower := followerWith(t, testSettings(), 3), followerWith(t, testSettings(), 3)
	leader.lead(2)
	leader.fs.SetInjector(disktest.FailFrom(0, disktest.OpSyncData))
	require.ErrorIs(t, errOf(leader.p.AdvanceLogStart(t.Context(), 2)), ErrStorage)
	require.Zero(t, leader.p.LogStartOffset())
	follower.fs.SetInjector(disktest.FailFrom(0, disktest.OpSyncData))
	follower.receive(Fetched{LogStartOffset: 2})
	require.Zero(t, follower.p.LogStartOffset())
}

func TestALeaderThatIsDeposedDuringADeletionDeletesNothing(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.append(f.batch(3))
	depose := firstTime(func() { require.NoError(t, f.ledBy(2, 2)) })
	f.p.cfg.Withheld = func(cluster.TopicPartition) *hold.Hold {
		depose()
		return nil
	}
	require.ErrorIs(t, errOf(f.p.AdvanceLogStart(t.Context(), 2)), ErrNotLeader)
	require.Zero(t, f.p.LogStartOffset())
}

func TestALogStartNeverPassesTheLogEnd(t *testing.T) {
	f := followThreeRecords(t)
	file := &startFile{}
	f.p.cfg.Checkpoint = file
	f.receive(Fetched{LogStartOffset: 9})
	require.EqualValues(t, 3, file.start)

	f = followThreeRecords(t)
	f.remote.setOffsets(9, 0, 9)
	f.p.RemoteAdvanced()
	require.Equal(t, readBounds{3, 3, 3, 3}, f.p.bounds())
}

func TestDeleteRecordsWaitsForEveryReplicaThatMayServeThem(t *testing.T) {
	for _, c := range []struct {
		name     string
		isr, elr []cluster.BrokerID
		fetched  bool
		waits    bool
	}{
		{"a member of the ISR", []cluster.BrokerID{self, 2}, nil, false, true},
		{"an eligible leader", []cluster.BrokerID{self}, []cluster.BrokerID{2}, false, true},
		{"a follower that fetches", []cluster.BrokerID{self}, nil, true, true},
		{"a follower that is gone", []cluster.BrokerID{self}, nil, false, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := followerWith(t, testSettings(), 3)
			l := ofThree(2, c.isr...)
			l.ELR = c.elr
			f.take(l)
			if c.fetched {
				f.serve(fetchBy(2, 3))
			}
			answer := make(chan error, 1)
			go func() { answer <- errOf(f.p.DeleteRecords(t.Context(), 2)) }()
			synctest.Wait()
			require.Equal(t, c.waits, len(answer) == 0, c.name)
			confirmed := fetchBy(2, 3)
			confirmed.ReplicaLogStart = 2
			f.serve(confirmed)
			synctest.Wait()
			require.Len(t, answer, 1, c.name)
			require.NoError(t, <-answer)
		})
	}
}

func TestDeleteRecordsIsNotConfirmedByAnotherLeadership(t *testing.T) {
	for _, end := range []func(*fixture){func(f *fixture) { f.p.Resign() }, func(f *fixture) { f.lead(3) }} {
		synctest.Test(t, func(t *testing.T) {
			f := followerWith(t, testSettings(), 3)
			f.take(ofThree(2, self, 2))
			checked := f.p.role.Load()
			end(f)
			require.ErrorIs(t, f.p.awaitLogStart(t.Context(), checked, 0), ErrNotLeader)
		})
	}
}

func TestATrimSyncsTheProducerSnapshotAtTheNewLocalStart(t *testing.T) {
	f := tieredLog(t)
	f.lead(1)
	f.append(f.batch(2, idempotent(7, 0, 0)))
	f.sealUnsynced()
	f.remote.setOffsets(0, 2, 2)
	require.Zero(t, f.trimBelowFloor(), "the floor's trim waits for the flusher")
	require.NoError(t, errOfPair(f.p.TrimLocal(t.Context(), 2)))
	require.EqualValues(t, 2, f.p.LocalLogStartOffset())
	require.True(t, f.p.Synced())
}

func TestATrimWithinASegmentStopsIfTheTierLosesItsRecords(t *testing.T) {
	f := leadSegmentsOfFour(t)
	f.remote.setOffsets(0, 0, 4)
	var second error
	f.p.FlushForClose()
	f.beforeDiskChange(func() { // the copy begins
		second = errOf(f.p.TrimWithinSegment(t.Context(), 2, 1<<20))
		f.remote.setOffsets(0, 0, 0)
	})
	require.ErrorIs(t, errOf(f.p.TrimWithinSegment(t.Context(), 2, 1<<20)), locallog.ErrSourceChanged)
	require.ErrorIs(t, second, locallog.ErrSourceChanged, "two copies would write the same files")
	require.Zero(t, f.p.LocalLogStartOffset())
}

func TestATrimWithinADamagedSegmentDoesNothing(t *testing.T) {
	f := leadSegmentsOfFour(t)
	f.spoil(0, 70)
	_, err := f.p.CheckCopy(CopyCheck{Verify: true})
	require.True(t, isDamage(err), err)
	f.remote.setOffsets(0, 0, 4)
	freed, err := f.p.TrimWithinSegment(t.Context(), 2, 1<<20)
	require.NoError(t, err)
	require.Zero(t, freed)
}

func TestARewriteIsInstalledOnlyAfterTheRecordsItReliesOnAreSynced(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.append(f.batch(1))
	require.NoError(t, f.p.SealAndSync(t.Context()))
	f.p.flushers.Wait()
	f.append(f.batch(1))
	rewrite, err := f.config.Log.BeginRewrite(0, 1)
	require.NoError(t, err)
	rewrite.RelyOn(2)
	require.NoError(t, f.p.InstallRewrite(rewrite, 0))
	require.EqualValues(t, 2, f.p.FlushedOffset())
}

func TestAMirrorThatIsPromotedDuringARestartKeepsItsLog(t *testing.T) {
	f := newFixture(t, testSettings())
	w := f.leadMirror(1)
	mustCopy(t, w, sourceBatch(0, 2))
	require.ErrorIs(t, errOf(w.FollowLogStart(t.Context(), mirroredOffsetMax+1)), ErrOffsetOutOfRange)
	promote := firstTime(func() { f.lead(1) })
	f.p.cfg.Withheld = func(cluster.TopicPartition) *hold.Hold {
		promote()
		return nil
	}
	require.ErrorIs(t, errOf(w.FollowLogStart(t.Context(), 9)), ErrNotLeader)
	require.ErrorIs(t, errOf(w.FollowLogStart(t.Context(), 1)), ErrNotLeader)
	require.ErrorIs(t, errOf(f.p.MirrorWriter()), ErrNotLeader)
	require.Equal(t, readBounds{0, 2, 2, 2}, f.p.bounds())
}

func TestDeletingAllRecordsWaitsForANewLeadersHighWatermark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := followThreeRecords(t)
		f.take(ofThree(2, self, 2))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.ErrorIs(t, errOf(f.p.DeleteRecords(ctx, cluster.NoOffset)), context.DeadlineExceeded)
	})
}

func TestAMirrorDeletesWhatItsSourceOrItsCatalogHasDeleted(t *testing.T) {
	f := tieredLog(t)
	w := f.leadMirror(1)
	mustCopy(t, w, sourceBatch(0, 5))
	require.NoError(t, errOf(w.FollowLogStart(t.Context(), 2)))
	require.Equal(t, readBounds{2, 5, 5, 5}, f.p.bounds())

	f.remote.setOffsets(9, 0, 9) // the request of an earlier leader
	require.ErrorIs(t, errOf(w.Append(sourceBatch(5, 1))), ErrOffsetOutOfRange)
	require.NoError(t, errOf(w.FollowLogStart(t.Context(), 3)))
	require.Equal(t, readBounds{9, 9, 9, 9}, f.p.bounds())
	epoch, _ := f.p.HighestEpochAndProducerID(0)
	require.EqualValues(t, 1, epoch, "the restarted log knows its leader epoch")
}

func TestWithoutACatalogEntryTheLogStartsOnTheDisk(t *testing.T) {
	f := tieredLog(t, 1, 1)
	f.publishOthers(t, 1)
	require.NoError(t, errOfPair(f.p.TrimLocal(t.Context(), 10)))
	require.NoError(t, f.p.Close(true))
	f.remote.known = false
	f.open(locallog.Config{CleanStop: true})
	require.EqualValues(t, 10, f.p.LogStartOffset())
}

// The catalog takes this offset as the end of a tier that a deletion has emptied.
func TestABatchBaseIsNeverAboveItsOffsetNorInsideDamage(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	f.receive(Fetched{Records: slices.Concat(f.stored(0, 1, 4), f.stored(9, 1, 1))})
	require.NoError(t, f.p.SealAndSync(t.Context()))
	f.p.flushers.Wait()
	base, err := f.p.BatchBase(6)
	require.NoError(t, err)
	require.EqualValues(t, 6, base)
	f.spoil(0, 0)
	base, err = f.p.BatchBase(2)
	require.NoError(t, err)
	require.Zero(t, base)
}
