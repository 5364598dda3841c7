package txncoord

import (
	"fmt"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/coordruntime"
	"strandline/broker/txn"
	"strandline/broker/txnroute"
	"strandline/internal/disk"
)

func TestCommitsAndFencingWaitForNoTimer(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		began, p := time.Now(), k.begin("x")
		for range 20 {
			p = k.commit("x", p)
			require.NoError(t, k.add("x", p))
		}
		require.Equal(t, p.Epoch+2, k.begin("x").Epoch)
		require.ErrorIs(t, k.add("x", p), txn.ErrProducerFenced)
		require.Zero(t, time.Since(began))
		require.Len(t, k.written(), 21)
		require.Equal(t, Stats{
			Open:      map[txn.State]int64{txn.Ongoing: 1, txn.PrepareCommit: 0, txn.PrepareAbort: 0},
			Committed: 20,
			Aborted:   1,
		}, k.Stats())
	})
}

func TestTheNextTransactionSharesTheBatchOfComplete(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		release := k.holdMarkers()
		p := k.commit("x", k.begin("x"))
		added := k.waiting(func() error { return k.add("x", p) })
		k.begin("other")
		before := k.log.batches.Load()
		release()
		require.NoError(t, <-added)
		require.Equal(t, before+1, k.log.batches.Load())
	})
}

func TestARequestThatGaveUpNeverRuns(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		release := k.holdMarkers()
		p := k.commit("x", k.begin("x"))
		for range parkedCallsMax + 1 {
			began := time.Now()
			require.ErrorIs(t, k.add("x", p), txn.ErrConcurrent)
			require.Equal(t, previousTxnTimeout, time.Since(began))
		}
		require.Equal(t, txn.PrepareCommit, k.after(time.Hour, "x"), "a decision neither times out nor expires")
		release()
		require.Equal(t, txn.CompleteCommit, k.after(0, "x"))
	})
}

func TestAnswersAndMarkersWaitForTheCommit(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		p := k.commit("x", k.begin("x"))
		require.Len(t, k.written(), 1)
		k.log.hold.Store(true)
		require.ErrorIs(t, k.add("x", p), txn.ErrCoordinatorNotAvailable)
		retried := k.waiting(func() error { return k.add("x", p) })
		ended := k.waiting(func() error {
			_, err := k.End(t.Context(), "x", p, 0, true, 0)
			return err
		})
		require.Len(t, k.written(), 1)
		k.log.hold.Store(false)
		k.log.FlushAppended()
		require.NoError(t, <-retried)
		require.NoError(t, <-ended)
		require.Len(t, k.written(), 2)
	})
}

func TestTheNextCoordinatorCompletesADecision(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		release, p := k.holdMarkers(), k.begin("x")
		next := k.commit("x", p)
		parked := k.waiting(func() error { return k.add("x", next) })
		k.elect(2)
		require.ErrorIs(t, <-parked, txn.ErrNotCoordinator)
		require.Zero(t, k.Stats().Open[txn.PrepareCommit])
		release()
		require.Empty(t, k.written())
		_, err := k.List(t.Context(), txn.Filter{})
		require.ErrorIs(t, err, txn.ErrCoordinatorLoading, "the image names this broker")

		early := k.waiting(func() error {
			again, err := k.End(t.Context(), "x", p, txn.Version2, true, 0)
			assert.Equal(t, next, again)
			return err
		})
		k.elect(1)
		require.NoError(t, <-early)
		require.Equal(t, []txnroute.Marker{{
			TransactionalID:  "x",
			ProducerID:       p.ID,
			ProducerEpoch:    next.Epoch,
			CoordinatorEpoch: 3,
			Commit:           true,
			Version:          txn.Version2,
		}}, k.written())
	})
}

func TestVerificationNeedsTheLease(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		v := txnroute.Verification{
			TransactionalID: "x",
			ProducerID:      k.begin("x").ID,
			Partitions:      []txn.Partition{both[0], {Topic: "c"}},
		}
		require.Equal(t, []error{nil, txn.ErrAbortable}, k.Verify(t.Context(), v))
		k.deposed.Store(true)
		require.Equal(t, []error{txn.ErrNotCoordinator, txn.ErrNotCoordinator}, k.Verify(t.Context(), v))
	})
}

func TestRefusedAppendsChangeNothingAndAreRepeated(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		release, p := k.holdMarkers(), k.begin("open")
		k.commit("decided", k.begin("decided"))
		k.log.refuse.Store(true)
		release()
		_, err := k.Init(t.Context(), "open", txn.NoProducer, 1000)
		require.ErrorIs(t, err, txn.ErrCoordinatorNotAvailable)
		_, err = k.End(t.Context(), "open", p, 0, true, 0)
		require.ErrorIs(t, err, txn.ErrCoordinatorNotAvailable)
		require.Equal(t, txn.Ongoing, k.after(2*time.Minute, "open"))
		require.Equal(t, txn.PrepareCommit, k.after(0, "decided"))
		require.Len(t, k.written(), 1)

		k.log.refuse.Store(false)
		require.Equal(t, txn.CompleteAbort, k.after(10*time.Second, "open"))
		require.Equal(t, txn.CompleteCommit, k.after(0, "decided"))
		require.Equal(t, p.Epoch+1, k.written()[1].ProducerEpoch)
	})
}

func TestTimeouts(t *testing.T) {
	for name, row := range map[string]struct {
		jump     time.Duration
		failover bool
		left     time.Duration // after 30 of 60 seconds
	}{
		"steady":                   {0, false, 30 * time.Second},
		"the clock jumps ahead":    {3 * time.Hour, false, 30 * time.Second},
		"the clock jumps back":     {-3 * time.Hour, false, 30 * time.Second},
		"failover":                 {0, true, 30 * time.Second},
		"failover to a fast clock": {20 * time.Second, true, 10 * time.Second},
		"failover to a slow clock": {-3 * time.Hour, true, time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, k *kit) {
				p := k.begin("x")
				k.after(30*time.Second, "x")
				k.skew.Store(int64(row.jump))
				require.NoError(t, k.Add(t.Context(), "x", p, 0, []txn.Partition{{Topic: "later"}}, 0))
				if row.failover {
					k.elect(1)
				}
				require.Equal(t, txn.Ongoing, k.after(row.left-time.Second, "x"))
				require.Equal(t, txn.CompleteAbort, k.after(2*time.Second, "x"))
				require.ErrorIs(t, k.add("x", p), txn.ErrProducerFenced)
				require.EqualValues(t, 1, k.Stats().TimedOut)
			})
		})
	}
}

func TestOnlyOverdueTransactionsTimeOut(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		for i := range 3 * abortsPerTickMax {
			k.begin(fmt.Sprint(i))
		}
		p := k.begin("busy")
		k.after(50*time.Second, "busy")
		require.NoError(t, k.add("busy", k.commit("busy", p)))
		require.Equal(t, txn.Ongoing, k.after(11*time.Second, "busy"))
		require.EqualValues(t, 3*abortsPerTickMax, k.Stats().Aborted)
	})
}

func TestTheLargestTransactionCanEnd(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		p, err := k.Init(t.Context(), "x", txn.NoProducer, 1000)
		require.NoError(t, err)
		err = k.Add(t.Context(), "x", p, 0, []txn.Partition{{Topic: fmt.Sprintf("%065200d", 0)}}, 0)
		require.ErrorIs(t, err, txn.ErrInvalidRequest)
		long := []txn.Partition{{Topic: fmt.Sprintf("%032600d", 0)}, {Topic: fmt.Sprintf("%032600d", 1)}}
		err = k.Add(t.Context(), "x", p, 0, long, 0)
		require.NoError(t, err)
		for i := int32(0); err == nil; i++ {
			err = k.Add(t.Context(), "x", p, 0, []txn.Partition{{Topic: "t", Partition: i}}, 0)
		}
		require.ErrorIs(t, err, coordruntime.ErrTooLarge)
		k.commit("x", p)
	})
}

func TestIdleIDsCostNoMemoryAndExpire(t *testing.T) {
	const workers = 500
	ids := 100_000
	if testing.Short() {
		ids = 2000
	}
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	bubbleOn(t, disk.OS(), t.TempDir(), func(t *testing.T, k *kit) {
		old := k.commit("old", k.begin("old"))
		var wg sync.WaitGroup
		for w := range workers {
			wg.Go(func() {
				for i := w + 1; i < ids; i += workers {
					_, err := k.Init(t.Context(), fmt.Sprint("id-", i), txn.NoProducer, 1000)
					assert.NoError(t, err)
				}
			})
		}
		wg.Wait()
		k.after(5*time.Minute, "old")
		leading := heap()
		k.elect(2)
		held := leading - heap()
		t.Logf("%d ids: the shard held %d bytes, the process %d", ids, held, leading)
		require.Less(t, held, int64(2<<20))
		k.elect(1)
		list, err := k.List(t.Context(), txn.Filter{})
		require.NoError(t, err)
		require.Len(t, list, ids)

		k.commit("used", k.begin("used"))
		k.after(7*time.Minute, "used")
		require.EqualValues(t, ids, k.Stats().Expired)
		require.ErrorIs(t, k.add("old", old), txn.ErrInvalidProducerIDMapping)
		fresh, err := k.Init(t.Context(), "old", old, 1000)
		require.NoError(t, err)
		require.NotEqual(t, old.ID, fresh.ID)
	})
}
