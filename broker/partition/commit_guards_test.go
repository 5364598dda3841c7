package partition

import (
	"context"
	"errors"
	"io"
	"slices"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/hold"
)

func TestACheckpointedHighWatermarkStaysWithinTheLog(t *testing.T) {
	for saved, want := range map[cluster.Offset]cluster.Offset{0: 1, 2: 2, 9: 3} {
		f := followerWith(t, testSettings(), 3)
		f.p.publishLogStart(1)
		cfg := f.config
		cfg.HighWatermark = saved
		require.Equal(t, readBounds{1, want, want, 3}, New(cfg).bounds(), "saved %d", saved)
	}
}

func TestNothingIsStoredIfTheISRShrinksJustBeforeAnAppend(t *testing.T) {
	settings := testSettings()
	settings.MinInsyncReplicas = 2
	f := newFixture(t, settings)
	f.take(ofThree(1, self, 2))
	f.beforeWriteLock(func() { f.take(ofThree(1, self)) })
	_, _, err := f.p.Append(AppendRequest{Records: f.batch(1), CurrentLeaderEpoch: 1, RequiredAcks: -1})
	require.ErrorIs(t, err, ErrNotEnoughReplicas)
	require.Zero(t, f.p.LogEndOffset())
}

func TestMinISRIsTheControllersAndIgnoresReplicasThatAreBeingAdded(t *testing.T) {
	f := newFixture(t, testSettings())
	l := ofThree(1, self)
	l.MinISR = 2
	f.take(l)
	require.ErrorIs(t, errOf(f.try(f.batch(1), -1)), ErrNotEnoughReplicas)

	settings := testSettings()
	settings.MinInsyncReplicas = 2
	f = newFixture(t, settings)
	l = ofThree(1, self)
	l.Adding = []cluster.BrokerID{2, 3}
	f.take(l)
	f.append(f.batch(1))
}

func TestAcksFailWhenTheReplicaGoesOffline(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2))
	earlier := f.submit(f.batch(1))
	f.beforeDiskChange(func() {
		f.p.TakeOffline(errors.New("by the test"))
		require.True(t, answered(earlier))
	})
	during := f.submit(f.batch(1))
	require.True(t, answered(during))
	require.ErrorIs(t, earlier.Err(), ErrStorage)
	require.ErrorIs(t, during.Err(), ErrStorage)
}

func TestAnAckWaitsForBothItsSyncAndItsFollowers(t *testing.T) {
	for _, followerFirst := range []bool{false, true} {
		settings := testSettings()
		settings.FlushMessages = 2
		f := newFixture(t, settings)
		f.take(ofThree(1, self, 2))
		gate := holdSyncs(f)
		ack := f.submit(f.batch(2))
		steps := []func(){
			func() {
				close(gate.open)
				f.p.flushers.Wait()
			},
			func() { f.serve(fetchBy(2, 2)) },
		}
		if followerFirst {
			slices.Reverse(steps)
		}
		for _, step := range steps {
			require.False(t, answered(ack))
			step()
		}
		require.True(t, answered(ack))
		require.NoError(t, ack.Err())
	}
}

func TestTheAckOfARetryDoesNotWaitBehindLaterBatches(t *testing.T) {
	f := newFixture(t, testSettings())
	f.take(ofThree(1, self, 2))
	f.submit(f.batch(1, idempotent(7, 0, 0)))
	later := f.submit(f.batch(1, idempotent(7, 0, 1)))
	retry := f.submit(f.batch(1, idempotent(7, 0, 0)))
	f.serve(fetchBy(2, 1))
	require.True(t, answered(retry))
	require.False(t, answered(later))
}

func TestFlushMessagesCountsOnLeadersAndFollowers(t *testing.T) {
	settings := testSettings()
	settings.FlushMessages = 3
	leader, follower := leadAlone(t, settings), followerWith(t, settings, 0)
	for offset, flushed := range []cluster.Offset{0, 0, 3, 3} {
		leader.append(leader.batch(1))
		require.Equal(t, flushed, leader.p.FlushedOffset())
		leader.p.flushers.Wait()
		follower.receive(Fetched{Records: follower.stored(cluster.Offset(offset), 1, 1)})
		require.Equal(t, flushed, follower.p.FlushedOffset())
	}
}

func TestAFollowerSyncsWithoutBeingAsked(t *testing.T) {
	small, strict := testSettings(), testSettings()
	small.SegmentBytes = 100
	strict.FlushInterval = 0
	require.EqualValues(t, 2, followerWith(t, small, 2).p.FlushedOffset(), "after a roll")
	require.EqualValues(t, 2, followerWith(t, strict, 2).p.FlushedOffset(), "with flush.ms=0")
}

func TestASyncIsDueForAnUnsyncedSealedSegment(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.append(f.batch(1))
	require.False(t, f.p.FlushDue())
	f.sealUnsynced()
	require.True(t, f.p.FlushDue())
	require.False(t, f.p.Synced())
	f.p.FlushForClose()
	require.True(t, f.p.Synced())
}

func TestSealAndSyncLeavesNothingUnsynced(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.append(f.batch(1))
	f.sealUnsynced()
	require.NoError(t, f.p.SealAndSync(t.Context()))
	require.True(t, f.p.Synced())
	f.append(f.batch(1))
	require.NoError(t, f.p.SealAndSync(t.Context()))
	require.EqualValues(t, 2, f.p.ActiveBase())
}

func TestOnlyTheSoleMemberOfTheISRSyncsATransactionBeforeItsAck(t *testing.T) {
	for _, isr := range [][]cluster.BrokerID{{self}, {self, 2}} {
		f := newFixture(t, testSettings())
		f.take(ofThree(1, isr...))
		holdSyncs(f)
		_, ack, err := f.p.Append(AppendRequest{
			Records:            f.batch(1, idempotent(0, 0, 0), inTxn),
			CurrentLeaderEpoch: 1,
			RequiredAcks:       1,
		})
		require.NoError(t, err)
		require.Equal(t, len(isr) == 1, ack != nil)
	}
}

func TestWithheldWritesChangeNothing(t *testing.T) {
	f := newFixture(t, testSettings())
	w := f.leadMirror(1)
	mustCopy(t, w, sourceBatch(0, 2))
	f.p.cfg.Withheld = func(cluster.TopicPartition) *hold.Hold { return &hold.Hold{Reason: "by the test"} }
	requireAll(t, map[string]error{
		"Ready":          w.Ready(),
		"Append":         errOf(w.Append(sourceBatch(2, 1))),
		"FollowLogStart": errOf(w.FollowLogStart(t.Context(), 9)),
	}, ErrWritesBlocked)
	f.lead(2)
	requireAll(t, map[string]error{
		"Append":          errOf(f.try(f.batch(1), 1)),
		"DeleteRecords":   errOf(f.p.DeleteRecords(t.Context(), 1)),
		"AdvanceLogStart": errOf(f.p.AdvanceLogStart(t.Context(), 1)),
	}, ErrWritesBlocked)
	require.Equal(t, readBounds{0, 2, 2, 2}, f.p.bounds())
}

func TestAFollowerThatIsAheadOfItsLeadersSyncCommitsNothing(t *testing.T) {
	settings := testSettings()
	settings.FlushMessages = 1
	f := newFixture(t, settings)
	f.take(ofThree(1, self, 2))
	holdSyncs(f)
	f.submit(f.batch(1))
	f.serve(fetchBy(2, 1))
	require.Zero(t, f.p.HighWatermark())
}

func TestStricterSettingsCoverTheRecordsThatAreAlreadyWritten(t *testing.T) {
	strict := testSettings()
	strict.FlushMessages = 1
	synctest.Test(t, func(t *testing.T) {
		f := followerWith(t, testSettings(), 1)
		position, _ := f.p.FetchPosition()
		require.False(t, position.Unsynced)
		f.p.SetConfig(strict)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		require.NoError(t, f.p.AwaitSynced(ctx))
	})

	f := leadAlone(t, testSettings())
	f.append(f.batch(1))
	gate := holdSyncs(f)
	f.p.FlushSoon()
	<-gate.entered
	f.append(f.batch(1))
	f.p.SetConfig(strict)
	close(gate.open)
	f.p.flushers.Wait()
	require.EqualValues(t, 2, f.p.FlushedOffset())
}

func TestARaisedMinISRFailsThePendingAcks(t *testing.T) {
	settings := testSettings()
	f := newFixture(t, settings)
	f.take(ofThree(1, self, 2))
	ack := f.submit(f.batch(1))
	settings.MinInsyncReplicas = 3
	f.p.SetConfig(settings)
	require.True(t, answered(ack))
	require.ErrorIs(t, ack.Err(), ErrNotEnoughReplicasAfterAppend)
}

func TestAReplicaThatStopsAnswersAllWhoWait(t *testing.T) {
	for want, stop := range map[error]func(*Partition){
		ErrStorage: func(p *Partition) { p.TakeOffline(errors.New("by the test")) },
		ErrClosed:  func(p *Partition) { require.NoError(t, p.Close(false)) },
	} {
		settings := testSettings()
		settings.FlushMessages = 1
		f := leadAlone(t, settings)
		f.p.cfg.FlushSlots = func() chan struct{} { return nil } // the sync never gets its turn
		_, ack, err := f.p.Append(AppendRequest{Records: f.batch(1), CurrentLeaderEpoch: 1, RequiredAcks: 1})
		require.NoError(t, err)
		fetch := NewFollowerWaiter()
		f.p.AddWaiter(fetch)
		stop(f.p)
		require.True(t, answered(ack))
		require.ErrorIs(t, ack.Err(), want)
		require.Len(t, fetch.C, 1)
		require.ErrorIs(t, f.p.LogState().Offline, want)
	}
}

func TestOnlyAnErrorThatMayHaveHarmedTheLogTakesTheReplicaOffline(t *testing.T) {
	for cause, want := range map[error]error{
		locallog.ErrOffsetOutOfRange: ErrOffsetOutOfRange,
		locallog.ErrNotLocal:         ErrOffsetOutOfRange,
		locallog.ErrNoSpace:          ErrDiskFull,
		locallog.ErrClosed:           ErrClosed,
		context.Canceled:             context.Canceled,
		context.DeadlineExceeded:     context.DeadlineExceeded,
		disk.ErrUnreadable:           ErrStorage,
		syscall.EMFILE:               ErrStorage,
		syscall.ENFILE:               ErrStorage,
	} {
		f := leadAlone(t, testSettings())
		require.ErrorIs(t, f.p.handleLogError(cause), want)
		require.NoError(t, f.p.LogState().Offline, "%v", cause)
	}
	for _, c := range []struct {
		cause     error
		logFailed bool
	}{{io.EOF, false}, {Damage{}, true}, {disk.ErrUnreadable, true}, {syscall.EMFILE, true}} {
		f := leadAlone(t, testSettings())
		f.append(f.batch(1))
		if c.logFailed {
			f.fs.SetInjector(disktest.FailFrom(0, disktest.OpSyncData))
			require.Error(t, f.config.Log.Flush(t.Context()))
		}
		require.ErrorIs(t, f.p.handleLogError(c.cause), ErrStorage)
		require.Error(t, f.p.LogState().Offline, "%v", c.cause)
	}
}

func TestAnAttachedReplicaTakesBackNothingThatItHasServed(t *testing.T) {
	f := attachedReplica(t, 2)
	f.receive(Fetched{HighWatermark: 20})
	f.receive(Fetched{HighWatermark: 12}) // from a leader whose catalog is behind
	f.adopt(0, 15)
	require.Equal(t, readBounds{10, 20, 20, 20}, f.p.bounds())
	f.adopt(15, 20)
	require.Equal(t, readBounds{15, 20, 20, 20}, f.p.bounds())
	f.adopt(30, 20)
	require.Equal(t, readBounds{30, 30, 30, 30}, f.p.bounds())
	require.Equal(t, readBounds{30, 30, 30, 30}, New(f.config).bounds(), "a replica that has just been opened")
}

func TestTheHighWatermarkWakesAConsumerWhileATransactionIsOpen(t *testing.T) {
	f := followerWith(t, testSettings(), 0)
	f.receive(Fetched{Records: slices.Concat(f.stored(0, 1, 1, idempotent(0, 0, 0), inTxn), f.stored(1, 1, 1))})
	w := NewWaiter()
	f.p.AddWaiter(w)
	f.receive(Fetched{HighWatermark: 1})
	require.Zero(t, f.p.LastStableOffset())
	require.Len(t, w.C, 1)
	<-w.C
	f.p.RemoveWaiter(w)
	f.receive(Fetched{HighWatermark: 2})
	require.Empty(t, w.C)
}
