package replication

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

func TestEvenlySpacedPartitionsAreSpread(t *testing.T) {
	const partitions = 48
	for _, count := range []uint8{2, 3, 4, 8} {
		for brokers := int32(1); brokers <= 12; brokers++ {
			sizes := make([]int, count)
			for i := range int32(partitions) {
				sizes[laneOf(cluster.TopicPartition{Topic: cluster.TopicID{9}, Partition: i * brokers}, count).index]++
			}
			require.LessOrEqual(t, slices.Max(sizes), 2*partitions/int(count), "%d brokers: %v", brokers, sizes)
		}
	}
}

// spreadWorld is a world in which broker 1 leads enough partitions for every lane to have some.
type spreadWorld struct {
	*world
	leaders, followers []*replica
}

func simulateSpread(t *testing.T, fetchers int32, change func(*Config), test func(*spreadWorld)) {
	simulate(t, change, func(w *world) {
		w.fetchers.Store(fetchers)
		s := &spreadWorld{world: w}
		for i := range int32(12) {
			leader, follower := w.pair(i, nil)
			s.leaders, s.followers = append(s.leaders, leader), append(s.followers, follower)
		}
		test(s)
	})
}

// connections returns the open connections from broker 2 to its leader.
func (w *world) connections() []memnet.Connection {
	synctest.Wait()
	return w.net.Dialled("two", FetchStreamKind)
}

func (w *world) setFetchers(n int32) {
	w.fetchers.Store(n)
	w.one.FetchersChanged()
	w.two.FetchersChanged()
}

// writeToAll returns how many partitions commit a new record without any time passing.
func (w *spreadWorld) writeToAll() (committed int) {
	for _, leader := range w.leaders {
		leader.write(10)
		if leader.committed() {
			committed++
		}
	}
	return committed
}

// requireOneSessionEach requires that no partition is in two sessions (R8).
func (b *broker) requireOneSessionEach() {
	b.mu.Lock()
	defer b.mu.Unlock()
	seen := map[cluster.TopicPartition]bool{}
	for s := range b.allSessionsLocked() {
		s.mu.Lock()
		for tp := range s.parts {
			if seen[tp] {
				b.w.Errorf("two sessions have %v", tp)
			}
			seen[tp] = true
		}
		s.mu.Unlock()
	}
}

// fetchAs opens a session in broker 2's name, and returns whether the leader keeps it for a second.
func (w *world) fetchAs(epoch int64, tag []byte) (kept bool) {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaState.ID, req.ReplicaState.Epoch = fetchVersion, 2, epoch
	req.SessionEpoch = 0
	req.UnknownTags.Set(tagLane, tag)
	conn, _, err := w.two.cfg.Mesh.Open(w.Context(), w.two.cfg.Source(1).Endpoint, LaneStreamKind)
	require.NoError(w, err)
	w.Cleanup(func() { _ = conn.Close() })
	_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0))
	require.NoError(w, err)
	require.NoError(w, conn.SetReadDeadline(time.Now().Add(time.Second)))
	_, err = io.ReadAll(conn)
	return err != nil
}

func TestTheDefaultIsOneConnectionWithoutNewFields(t *testing.T) {
	req := kmsg.NewPtrFetchRequest()
	addLane(req, laneOf(cluster.TopicPartition{Topic: cluster.TopicID{0xff, 0xff}, Partition: 5}, 1))
	require.Zero(t, req.UnknownTags.Len())
	simulateSpread(t, 1, nil, func(w *spreadWorld) {
		require.Len(w, w.connections(), 1)
		require.Len(w, w.net.Dialled("two", `"stream":"fetch"`), 1)
	})
}

func TestABrokenConnectionDelaysOnlyItsLane(t *testing.T) {
	simulateSpread(t, 4, nil, func(w *spreadWorld) {
		before := w.connections()
		require.Len(w, before, 4)
		require.Equal(w, 12, w.writeToAll())
		before[0].Stall()
		require.InDelta(w, 9, w.writeToAll(), 1)
		pass(20 * time.Second)
		require.Equal(w, 12, w.writeToAll())
		require.Equal(w, before[1:], w.connections()[:3], "the others stay open")
		require.Equal(w, 1, w.two.counted("errors"))
	})
}

// The leader does not hear that the old connections have closed.
func TestANewNumberEndsAllOldSessions(t *testing.T) {
	simulateSpread(t, 4, nil, func(w *spreadWorld) {
		for _, number := range []int32{2, 1, 3, 4} {
			for _, c := range w.connections() {
				c.Stall()
			}
			w.setFetchers(number)
			require.Len(w, w.connections(), int(number))
			require.Len(w, w.one.sessions[2], int(number))
			w.one.requireOneSessionEach()
			require.Equal(w, 12, w.writeToAll())
		}
		before := w.connections()
		w.setFetchers(4)
		require.Equal(w, before, w.connections(), "the same number changes nothing")
		require.Zero(w, w.two.counted("errors"))
	})
}

// The new process may have lost what the old one has, also in the lanes that it has not opened.
func TestANewBrokerEpochEndsEveryOldSession(t *testing.T) {
	simulateSpread(t, 4, nil, func(w *spreadWorld) {
		require.False(w, w.fetchAs(6, []byte{0, 4}), "an older epoch")
		require.Equal(w, 12, w.writeToAll())
		require.True(w, w.fetchAs(8, []byte{0, 4}))
		require.Zero(w, w.writeToAll())
		require.Len(w, w.one.sessions[2], 1)
	})
}

func TestABadLaneEndsOnlyItsConnection(t *testing.T) {
	simulateSpread(t, 4, nil, func(w *spreadWorld) {
		before := w.connections()
		for _, tag := range [][]byte{{}, {1}, {0, 0}, {4, 4}, {0, 4, 0}} {
			require.False(w, w.fetchAs(7, tag), tag)
		}
		require.Subset(w, w.connections(), before)
	})
}

func TestAReplacedSessionCannotHoldTheHighWatermarkBack(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var slow atomic.Bool
		var oldOffsets atomic.Int32
		resume := make(chan struct{})
		var leaders []*replica
		for i := range int32(2) {
			leader, _ := w.pair(i, func(l, _ *replica) {
				l.onRequest = func(req partition.ReadRequest) {
					if slow.CompareAndSwap(true, false) {
						<-resume
					}
					if req.Offset < l.HighWatermark() {
						oldOffsets.Add(1)
					}
				}
			})
			leaders = append(leaders, leader)
		}
		slow.Store(true)
		w.one.BrokersChanged() // the session begins to read both partitions, at offset 0
		synctest.Wait()
		w.setFetchers(2)
		for _, leader := range leaders {
			leader.write(10)
		}
		pass(time.Second)
		close(resume)
		synctest.Wait()
		require.EqualValues(w, 1, oldOffsets.Load(), "it begins no further read")
		for _, leader := range leaders {
			end, _ := leader.FollowerEndOffset(2)
			require.EqualValues(w, 1, end)
		}
	})
}

func TestLowDisksAreKnownUntilTheLastConnectionCloses(t *testing.T) {
	low := []cluster.DirectoryID{{1}}
	report := func(c *Config) { c.LowDirs = func() []cluster.DirectoryID { return low } }
	simulateSpread(t, 4, report, func(w *spreadWorld) {
		for _, follower := range w.followers {
			require.Equal(w, low, w.one.LowDirsOfFollowers()[2])
			w.two.Removed(follower.TopicPartition())
			synctest.Wait()
		}
		require.Empty(w, w.one.LowDirsOfFollowers())
		require.Empty(w, w.two.leaders)
	})
}

func TestAThrottleCountsAllConnections(t *testing.T) {
	eachThrottle(t, func(p *paced, rateKey string) {
		p.setFetchers(4)
		p.set(rateKey, "20000")
		for i := int32(1); i <= 6; i++ {
			p.behind(3*i, 100)
		}
		require.Len(p, p.connections(), 4)
		pass(10 * time.Second)
		p.connections()[0].Reset()
		pass(5 * time.Second)
		p.setFetchers(3)
		pass(5 * time.Second)
		require.InEpsilon(p, 400_000, p.two.counted("received_bytes"), 0.05)
	})
}

func TestTheLimitOfPendingBytesCountsAllConnections(t *testing.T) {
	var hits atomic.Int32
	simulateSpread(t, 4, func(c *Config) { c.LimitHit = func(string) { hits.Add(1) } }, func(w *spreadWorld) {
		repaired := make(chan struct{})
		set := w.two.leaders[1]
		set.backgroundBytes.Store(backgroundBytesMax - 1)
		var stuck []*fetcher
		for i, follower := range w.followers {
			if f := w.two.followers[follower.TopicPartition()].fetcher; len(stuck) < 2 && !slices.Contains(stuck, f) {
				require.Zero(w, hits.Load(), "the first stuck append fits")
				stuck = append(stuck, f)
				follower.onAppend = func(partition.Fetched) error { <-repaired; return nil }
				w.leaders[i].write(10)
				pass(3 * stuckAppendThreshold)
			}
		}
		require.Positive(w, hits.Load(), "the second, on another connection, does not")

		w.setFetchers(2)
		require.Greater(w, w.two.leaders[1].backgroundBytes.Load(), int64(backgroundBytesMax))
		close(repaired)
		pass(time.Second)
		require.EqualValues(w, backgroundBytesMax-1, set.backgroundBytes.Load())
		require.Equal(w, 12, w.writeToAll())
	})
}

func TestACutLinkIsLoggedOnceAndEndsWithItsLastConnection(t *testing.T) {
	const recovered = "fetching from the leader again"
	simulateSpread(t, 4, nil, func(w *spreadWorld) {
		w.net.Cut("one", "two")
		pass(2 * time.Minute)
		require.Equal(w, 1, w.two.log.count("WARN"))

		var admitted atomic.Int32
		admitted.Store(3)
		w.one.cfg.Mesh.HandleStream(LaneStreamKind, peer.InterBroker, func(conn net.Conn, from peer.Identity) {
			if admitted.Add(-1) < 0 {
				_ = conn.Close()
				return
			}
			w.one.accept(conn, from)
		})
		w.net.RepairAll()
		pass(time.Minute)
		require.Len(w, w.one.sessions[2], 3)
		require.Zero(w, w.two.log.count(recovered))

		admitted.Store(1)
		pass(time.Minute)
		require.Equal(w, 1, w.two.log.count(recovered))
		require.Equal(w, 12, w.writeToAll())
	})
}

func TestAConnectionGivesUpTheBufferOfItsCatchingUp(t *testing.T) {
	simulate(t, nil, func(w *world) {
		w.settings = map[string]string{"max.message.bytes": "9000000"}
		leader, follower := w.pair(0, nil)
		otherTopic, _ := w.pair(1, nil)
		buffer := func() weak.Pointer[byte] {
			synctest.Wait()
			defer w.two.host.Traffic() // takes the network's lock, which orders the read before the loop's next write
			return weak.Make(&w.two.leaders[1].fetchers[everything].link.buf.B[:1][0])
		}
		w.net.Refuse("one", "two") // so that one response has both topics
		leader.write(2_500_000)
		otherTopic.write(2_500_000)
		w.net.RepairAll()
		pass(time.Second)
		large := buffer()
		for range 3 {
			leader.write(3_000_000)
			for range smallFramesToShrink / 2 {
				leader.write(10)
			}
			require.Same(w, large.Value(), buffer().Value(), "large responses are frequent")
		}

		pass(time.Minute)
		runtime.GC()
		runtime.GC() // a pool keeps its entries through one collection
		require.Nil(w, large.Value(), "the buffer is collected")
		leader.write(5_000_000)
		pass(time.Second)
		w.same(leader, follower)
	})
}

func TestReplicasConvergeWhileConnectionsBreakAndTheirNumberChanges(t *testing.T) {
	for seed := range uint64(15) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(c *Config) { c.ResponseBytes = 5000 }, func(w *world) {
				rng := rand.New(rand.NewPCG(seed, 0))
				w.setFetchers(3)
				converge(w, rng, func() {
					switch open := w.connections(); {
					case rng.IntN(8) == 0:
						w.setFetchers(1 + rng.Int32N(4))
					case rng.IntN(4) == 0 && len(open) > 0:
						open[rng.IntN(len(open))].ResetDialler()
					}
					w.one.requireOneSessionEach()
					w.two.requireOneSessionEach()
				})
			})
		})
	}
}
