package partition

import (
	"bytes"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/metadata/config"
)

func TestALeaderThatIsDeposedDuringAnAppendWritesNothing(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.beforeWriteLock(func() { require.NoError(t, f.ledBy(2, 2)) })
	_, err := f.try(f.batch(1), 1)
	require.ErrorIs(t, err, ErrNotLeader)
	require.Zero(t, f.p.LogEndOffset())
}

func TestAnAppendUnderAnEpochThatEndsMeanwhileIsFenced(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.beforeWriteLock(func() { f.lead(2) })
	_, _, err := f.p.Append(AppendRequest{Records: f.batch(1), CurrentLeaderEpoch: 1, RequiredAcks: 1})
	require.ErrorIs(t, err, ErrFencedLeaderEpoch)
	require.Zero(t, f.p.LogEndOffset())
}

func TestAFollowerGetsNoBytesFromAfterATruncation(t *testing.T) {
	f := tieredFixture(t)
	f.take(ofThree(1, self, 2, 3))
	f.submit(f.batch(1))
	f.hookRemote().onFloor = firstTime(func() { // the fetch is recorded, and the log is not read yet
		require.NoError(t, f.ledBy(2, 2))
		require.NoError(t, f.cutAt(0))
		f.receive(Fetched{Records: f.stored(0, 2, 1)})
	})
	r, err := f.p.Read(fetchBy(3, 0))
	require.ErrorIs(t, err, ErrNotLeader)
	require.Empty(t, r.Regions)
}

// followerWithAnEndedTxn has a plain record at 0, a transaction's record at 1 and its marker at 2, all committed.
func followerWithAnEndedTxn(t *testing.T, settings config.Topic) *fixture {
	f := followerWith(t, settings, 1)
	f.receive(Fetched{Records: f.stored(1, 1, 1, idempotent(0, 0, 0), inTxn)})
	f.receive(Fetched{Records: storedMarker(2, 1), HighWatermark: 3})
	f.receive(Fetched{HighWatermark: 3}) // the replica forgets the transaction
	require.EqualValues(t, 3, f.p.LastStableOffset())
	return f
}

func TestTheLastStableOffsetStandsStillDuringATruncation(t *testing.T) {
	f := followerWithAnEndedTxn(t, testSettings())
	var during readBounds
	f.beforeDiskChange(func() {
		f.p.advanceWatermarks() // as the end of a sync does
		during = f.p.bounds()
	})
	require.NoError(t, f.cutAt(2))
	require.Equal(t, readBounds{0, 0, 2, 3}, during)
	require.Equal(t, readBounds{0, 1, 2, 2}, f.p.bounds(), "the transaction is open again")
}

// A deletion raises the watermarks first and the log start second. The test stops it before the first step.
func TestAReaderSeesTheNewLogStartWithTheRaisedLastStableOffset(t *testing.T) {
	f := leadAlone(t, testSettings())
	require.NoError(t, verified(t, f.p, txnWrite{})())
	f.append(f.batch(4))
	f.p.flushers.Wait()
	var deletion sync.WaitGroup
	defer deletion.Wait()
	f.p.mu.Lock()
	defer f.p.mu.Unlock()
	deletion.Go(func() { f.p.publishLogStart(3) })
	stacks := make([]byte, 1<<20)
	require.Eventually(t, func() bool {
		return bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte(").raiseWatermarks("))
	}, time.Minute, time.Millisecond)
	require.Equal(t, readBounds{0, 0, 5, 5}, f.p.bounds())
	f.p.raiseWatermarksLocked(3) // the first step
	require.Equal(t, readBounds{3, 3, 5, 5}, f.p.bounds(), "the open transaction's records below 3 are not readable")
}

func TestWithoutATransactionAReadGivesEqualWatermarks(t *testing.T) {
	f := leadAlone(t, testSettings())
	var appended atomic.Bool
	var reads sync.WaitGroup
	defer reads.Wait()
	defer appended.Store(true)
	reads.Go(func() {
		for !appended.Load() {
			if b := f.p.bounds(); b.stable != b.highWatermark {
				t.Errorf("last stable offset %d, high watermark %d", b.stable, b.highWatermark)
				return
			}
		}
	})
	for range 5000 {
		f.append(f.batch(1))
	}
}

func TestASyncThatIsRequestedDuringAnotherIsNotForgotten(t *testing.T) {
	f := leadAlone(t, testSettings())
	f.append(f.batch(1))
	gate := holdSyncs(f)
	f.p.FlushSoon()
	<-gate.entered
	f.append(f.batch(1))
	f.p.FlushSoon()
	close(gate.open)
	f.p.flushers.Wait()
	require.EqualValues(t, 2, f.p.FlushedOffset())
}

func TestACopyOfTheLogDoesNotOutliveATruncation(t *testing.T) {
	f := followerWith(t, testSettings(), 3)
	count, err := f.p.RunCopyStep(func(*locallog.Log) error { return nil })
	require.NoError(t, err)
	asked := errors.New("asked for the copy")
	replace := func(*locallog.Log) (*locallog.Log, error) { return nil, asked }
	require.ErrorIs(t, f.p.SwapLog(count, replace), asked)
	require.NoError(t, f.cutAt(2))
	require.ErrorIs(t, f.p.SwapLog(count, replace), locallog.ErrSourceChanged)
	require.EqualValues(t, 1, f.p.LogState().Cuts)

	count, err = f.p.RunCopyStep(func(*locallog.Log) error { return nil })
	require.NoError(t, err)
	require.ErrorIs(t, f.p.SwapLog(count, replace), asked, "a copy that began after the truncation")
}
