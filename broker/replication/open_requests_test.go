package replication

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/internal/disk/disktest"
)

const (
	oneWay    = 20 * time.Millisecond
	roundTrip = 2 * oneWay
)

// farWorld is a world whose brokers are a round trip apart, just after the start of a long poll.
type farWorld struct {
	*world
	leader, follower *replica
	// The follower of syncing has one record, whose sync lasts until endSync.
	syncing *replica
	endSync func()
}

// simulateFar also requires that the test ends with equal logs, and acknowledges no record of a further partition
// whose sync lasts throughout (R4).
func simulateFar(t *testing.T, test func(*farWorld)) {
	simulate(t, nil, func(w *world) {
		w.settings = map[string]string{"max.message.bytes": "9000000"}
		first, last := make(chan struct{}), make(chan struct{})
		far := &farWorld{world: w}
		far.leader, far.follower = w.pair(0, nil)
		syncing, syncingFollower := w.pair(1, func(_, f *replica) { f.synced = first })
		unsynced, unsyncedFollower := w.pair(2, func(_, f *replica) { f.synced = last })
		far.syncing = syncing
		far.endSync = func() {
			close(first)
			synctest.Wait()
		}
		for _, leader := range []*replica{far.leader, syncing, unsynced} {
			leader.write(10)
		}
		pass(longLinger + roundTrip)
		w.net.SetLatency(oneWay)

		test(far)

		pass(3 * time.Second)
		w.same(far.leader, far.follower)
		require.Equal(w, syncing.LogEndOffset(), syncingFollower.LogEndOffset())
		require.EqualValues(w, 1, unsyncedFollower.LogEndOffset())
		require.Zero(w, unsynced.HighWatermark())
		close(last)
		pass(roundTrip)
		require.True(w, unsynced.committed())
	})
}

func (w *farWorld) fetcher() *fetcher { return w.two.leaders[1].fetchers[everything] }

// openRequests reads the count of a fetch loop that waits for the network.
func (w *farWorld) openRequests() int64 {
	synctest.Wait()
	open := w.fetcher().openRequests()
	w.two.host.Traffic() // takes the network's lock, which orders the read before the loop's next write
	return open
}

func (w *farWorld) requireTwoOpen() {
	w.Helper()
	require.EqualValues(w, 2, w.openRequests())
}

// requireNoErrors lets the open requests end, and requires that neither the link nor a partition has failed.
func (w *farWorld) requireNoErrors() {
	w.Helper()
	pass(5 * roundTrip)
	require.Zero(w, w.two.counted("errors"))
}

func TestAPositionLeavesAsSoonAsItsSyncEnds(t *testing.T) {
	simulateFar(t, func(w *farWorld) {
		require.Zero(w, w.syncing.HighWatermark())
		w.endSync()
		w.requireTwoOpen()
		pass(oneWay)
		require.True(w, w.syncing.committed())
		w.requireNoErrors()
	})
}

func TestRecordsOfTheFirstResponseDoNotWaitForTheSecondLongPoll(t *testing.T) {
	simulateFar(t, func(w *farWorld) {
		w.leader.write(10)
		w.endSync()
		w.requireTwoOpen()
		pass(roundTrip)
		require.True(w, w.leader.committed())
		w.requireNoErrors()
		require.EqualValues(w, 1, w.openRequests(), "an idle link returns to one request")
	})
}

func TestAThirdRequestWaitsForTheFirstResponse(t *testing.T) {
	simulateFar(t, func(w *farWorld) {
		w.fetcher().resendPosition(w.two.followers[w.follower.TopicPartition()])
		w.requireTwoOpen()
		w.endSync()
		w.requireTwoOpen()
		pass(roundTrip + oneWay)
		require.True(w, w.syncing.committed())
		w.requireNoErrors()
	})
}

func TestATruncationWhileTwoRequestsAreOpen(t *testing.T) {
	for name, nextRequest := range map[string]func(*farWorld){
		"the next request is for another partition": func(w *farWorld) { w.endSync() },
		// Both responses name the divergence, but the second would find the log truncated already.
		"the next request repeats the position": func(w *farWorld) {
			w.fetcher().resendPosition(w.two.followers[w.follower.TopicPartition()])
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateFar(t, func(w *farWorld) {
				w.follower.become(2, 1)
				w.follower.write(20)
				w.follower.write(20)
				pass(2 * roundTrip)
				w.leader.become(1, 2)
				w.leader.write(30)
				w.follower.become(1, 2)
				w.requireTwoOpen()
				nextRequest(w)
				pass(roundTrip - time.Millisecond)
				require.EqualValues(w, 3, w.follower.LogEndOffset())
				require.EqualValues(w, 1, w.leader.HighWatermark(), "diverged records acknowledge nothing")
				w.requireNoErrors()
				require.EqualValues(w, 2, w.follower.LogEndOffset())
			})
		})
	}
}

// R7: a response refuses the old leader epoch, which must not make the new follower back off.
func TestANewLeaderEpochWhileTwoRequestsAreOpen(t *testing.T) {
	simulateFar(t, func(w *farWorld) {
		w.endSync()
		pass(oneWay)
		w.leader.become(1, 1)
		w.leader.write(10)
		w.follower.become(1, 1)
		w.requireTwoOpen()
		pass(2 * roundTrip)
		require.True(w, w.leader.committed())
		w.requireNoErrors()
	})
}

// R7: a response has the second record, for the removed replica. An empty log would take it, and never get the first.
func TestAPartitionIsRemovedAndAddedWhileTwoRequestsAreOpen(t *testing.T) {
	for name, removeAndAdd := range map[string]func(w *farWorld){
		"in two requests": func(w *farWorld) {
			w.leader.write(20)
			w.two.Removed(w.follower.TopicPartition())
			w.requireTwoOpen()
			w.follower.become(1, 0)
		},
		"in one request": func(w *farWorld) {
			w.endSync()
			pass(oneWay)
			w.leader.write(20) // answers the second request
			w.two.Removed(w.follower.TopicPartition())
			w.follower.become(1, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateFar(t, func(w *farWorld) {
				w.two.fs = disktest.NewCrash(2)
				w.follower = w.two.open(0)
				removeAndAdd(w)
				w.requireTwoOpen()
				w.requireNoErrors()
			})
		})
	}
}

func TestALinkBreaksWhileTwoRequestsAreOpen(t *testing.T) {
	for name, breakLink := range map[string]func(*farWorld){
		"reset": func(w *farWorld) { w.net.Reset("one", "two") },
		"silence": func(w *farWorld) {
			w.net.Cut("one", "two")
			pass(2 * w.two.cfg.idleTimeout())
			w.net.RepairAll()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateFar(t, func(w *farWorld) {
				w.leader.write(10)
				w.endSync()
				w.requireTwoOpen()
				breakLink(w)
				pass(10 * time.Second)
				require.Positive(w, w.two.counted("errors"))
				require.True(w, w.syncing.committed(), "the lost position is sent again")
			})
		})
	}
}

// fillSocketBuffers blocks the leader in the write of a response, and the follower in that of a second request.
func (w *farWorld) fillSocketBuffers() {
	w.net.CutOneWay("one", "two")
	w.leader.write(5 << 20)
	_, err := w.fetcher().link.conn.Write(make([]byte, 1<<20)) // empty frames, as many as memnet buffers
	require.NoError(w, err)
	_, before := w.two.host.Traffic()
	w.endSync()
	w.requireTwoOpen()
	_, after := w.two.host.Traffic()
	require.Equal(w, before, after, "the request does not fit")
}

func TestFullSocketBuffersWhileTwoRequestsAreOpen(t *testing.T) {
	t.Run("they drain", func(t *testing.T) {
		simulateFar(t, func(w *farWorld) {
			w.fillSocketBuffers()
			w.net.RepairAll()
			w.requireNoErrors()
			require.True(w, w.syncing.committed() && w.leader.committed())
		})
	})
	t.Run("the link breaks", func(t *testing.T) {
		simulateFar(t, func(w *farWorld) {
			w.fillSocketBuffers()
			w.net.Reset("one", "two")
			w.net.RepairAll()
			pass(time.Second)
			require.True(w, w.syncing.committed() && w.leader.committed())
		})
	})
}

// The goroutine that takes over the loop must keep the second response, which is in the receive buffer already.
func TestAnAppendIsStuckWhileTwoRequestsAreOpen(t *testing.T) {
	simulateFar(t, func(w *farWorld) {
		repaired := make(chan struct{})
		w.follower.onAppend = func(partition.Fetched) error { <-repaired; return nil }
		w.net.CutOneWay("one", "two")
		w.leader.write(10)
		w.syncing.write(1000)
		w.endSync()
		w.requireTwoOpen()
		pass(roundTrip)
		w.net.RepairAll()
		w.requireNoErrors()
		require.True(w, w.syncing.committed())
		require.False(w, w.leader.committed())
		close(repaired)
	})
}

// Only a session's first request may have the epoch 0.
func TestTheSessionEpochWrapsToOne(t *testing.T) {
	for n, want := range map[int64]int32{0: 0, 1: 1, math.MaxInt32: math.MaxInt32, math.MaxInt32 + 1: 1} {
		require.Equal(t, want, sessionEpochAfter(n))
	}
}
