package replication

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

// requireSentOnce requires that the followers of broker 2 have caught up, and have received each byte once (R9).
func (w *world) requireSentOnce(written int, pairs ...[2]*replica) {
	w.Helper()
	for _, pair := range pairs {
		w.same(pair[0], pair[1])
	}
	require.Equal(w, written, w.two.counted("received_bytes"))
	require.Zero(w, w.two.leaders[1].backgroundBytes.Load())
}

// leaderOf014 makes broker 1 ignore the mark of a renewal, as that release does.
func (w *world) leaderOf014() {
	w.one.cfg.Mesh.HandleStream(FetchStreamKind, peer.InterBroker, func(conn net.Conn, from peer.Identity) {
		w.one.accept(&unmarkedConn{Conn: conn, frames: w.one.newFrameConn(w.one.ctx, conn)}, from)
	})
}

// unmarkedConn removes the partitions' unknown tagged fields from the requests that it reads.
type unmarkedConn struct {
	net.Conn
	frames *frameConn
	unread []byte
}

func (c *unmarkedConn) Read(b []byte) (int, error) {
	if len(c.unread) == 0 {
		if err := c.readRequest(); err != nil {
			return 0, err
		}
	}
	n := copy(b, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

func (c *unmarkedConn) readRequest() error {
	frame, err := c.frames.nextFrame()
	if errors.Is(err, errReadInterrupted) {
		return os.ErrDeadlineExceeded
	}
	if err != nil {
		return err
	}
	if len(frame) == 0 {
		c.unread = make([]byte, frameLengthBytes)
		return nil
	}
	var req kmsg.FetchRequest
	correlation, err := decodeRequest(frame, &req)
	for _, t := range req.Topics {
		for i := range t.Partitions {
			t.Partitions[i].UnknownTags = kmsg.Tags{}
		}
	}
	c.unread = kmsg.NewRequestFormatter().AppendRequest(nil, &req, correlation)
	return err
}

// A response has room for only some partitions, and brings the others only a high watermark.
func TestASlowFollowerGetsEachRecordOnce(t *testing.T) {
	for name, prepare := range map[string]func(*world){"this release": func(*world) {}, "0.14": (*world).leaderOf014} {
		for _, delay := range []time.Duration{2 * slowAppendThreshold, 3 * stuckAppendThreshold} {
			t.Run(fmt.Sprint(name, ", ", delay), func(t *testing.T) {
				simulate(t, func(c *Config) { c.PartitionBytes, c.ResponseBytes = 2500, 5000 }, func(w *world) {
					prepare(w)
					w.net.SetLatency(time.Millisecond)
					w.net.Cut("one", "two")
					var pairs [12][2]*replica
					written := 0
					for i := range pairs {
						pairs[i][0], pairs[i][1] = w.pair(int32(i), func(_, f *replica) {
							f.onAppend = func(partition.Fetched) error { time.Sleep(delay); return nil }
						})
						for range 10 {
							written += pairs[i][0].write(1000)
						}
					}
					w.net.RepairAll()
					pass(10 * time.Second)
					w.requireSentOnce(written, pairs[:]...)
				})
			})
		}
	}
}

// rollingWorld has a follower whose disk hangs in a roll. That holds the log's lock, so even an answer without records
// is stuck. One such answer is stuck already.
type rollingWorld struct {
	*world
	leader, follower *replica
	healthy          [2]*replica
	written          int
	repair           func()
}

func simulateHungRoll(t *testing.T, test func(*rollingWorld)) {
	simulate(t, nil, func(world *world) {
		repaired := make(chan struct{})
		w := &rollingWorld{world: world, repair: sync.OnceFunc(func() { close(repaired) })}
		defer w.repair()
		w.healthy[0], w.healthy[1] = w.pair(0, nil)
		w.leader, w.follower = w.pair(1, func(_, f *replica) { f.onOffsets = func() error { <-repaired; return nil } })
		w.written = w.leader.write(10)
		pass(longLinger + 2*stuckAppendThreshold)
		require.Zero(w, w.follower.HighWatermark())
		test(w)
	})
}

func TestRecordsWaitForAFollowerThatIsStuckOnOffsets(t *testing.T) {
	for name, meanwhile := range map[string]func(*rollingWorld){
		"nothing else":   func(*rollingWorld) {},
		"new connection": func(w *rollingWorld) { w.net.Reset("one", "two") },
		"a renewal":      func(w *rollingWorld) { w.two.followers[w.follower.TopicPartition()].onLogStart(nil) },
	} {
		t.Run(name, func(t *testing.T) {
			simulateHungRoll(t, func(w *rollingWorld) {
				w.written += w.leader.write(20)
				meanwhile(w)
				pass(time.Second)
				w.written += w.healthy[0].write(30) // reuses the receive buffer
				require.True(w, w.healthy[0].committed())
				require.EqualValues(w, 1, w.follower.LogEndOffset(), "one goroutine at a time (R1)")
				w.repair()
				synctest.Wait()
				require.True(w, w.leader.committed(), "the position leaves at once")
				pass(time.Second)
				w.requireSentOnce(w.written, w.healthy, [2]*replica{w.leader, w.follower})
			})
		})
	}
}

func TestOffsetsForAHungDiskDelayNoOtherPartition(t *testing.T) {
	simulateHungRoll(t, func(w *rollingWorld) {
		repaired := make(chan struct{})
		defer close(repaired)
		for i := range int32(3) {
			leader, _ := w.pair(2+i, func(_, f *replica) { f.onOffsets = func() error { <-repaired; return nil } })
			leader.write(10)
			pass(backgroundJobWait)
			for range 2 { // the first response brings the high watermark
				w.healthy[0].write(10)
				pass(backgroundJobWait)
				require.True(w, w.healthy[0].committed())
			}
		}
	})
}

func TestAnAnswerThatWaitsIsDroppedWithItsFollower(t *testing.T) {
	for name, end := range map[string]func(*rollingWorld){
		"the replica is removed": func(w *rollingWorld) { w.two.Removed(w.follower.TopicPartition()) },
		"the fetcher ends": func(w *rollingWorld) {
			w.fetchers.Store(2)
			w.two.FetchersChanged()
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulateHungRoll(t, func(w *rollingWorld) {
				w.leader.write(20)
				end(w)
				synctest.Wait()
				w.repair()
				pass(time.Second)
				require.Zero(w, w.two.leaders[1].backgroundBytes.Load())
			})
		})
	}
}

func TestRecordsThatHaveNoRoomToWaitAreFetchedAgain(t *testing.T) {
	for held, copies := range map[int64]int{backgroundBytesMax: 1, backgroundBytesMax + waitingBytesExtra: 2} {
		simulateHungRoll(t, func(w *rollingWorld) {
			w.two.leaders[1].backgroundBytes.Add(held)
			w.written += copies * w.leader.write(20)
			w.two.leaders[1].backgroundBytes.Add(-held)
			w.repair()
			pass(time.Second)
			w.requireSentOnce(w.written, [2]*replica{w.leader, w.follower})
		})
	}
}

// R7: the answer is for an offset at which the log no longer ends.
func TestAnAnswerThatWaitsIsDroppedIfTheLogHasChanged(t *testing.T) {
	fo, r := loneFollower(t.Context())
	f := fo.fetcher
	f.set = new(fetcherSet)
	f.takeAnswer(fo, partitionResponse{Fetched: partition.Fetched{Offset: 5}, diverging: new(partition.Divergence)})
	require.NotNil(t, fo.waiting)
	f.takeBack(fo)
	require.Equal(t, []*follower{fo}, f.due)
	require.Nil(t, fo.waiting)
	require.Empty(t, r.changes)
}

func TestOnlyAnUnchangedOffsetIsRenewed(t *testing.T) {
	for offset, renewal := range map[cluster.Offset]bool{5: true, 4: false} {
		fo, _ := loneFollower(t.Context())
		f := fo.fetcher
		f.sent = 9
		fo.held = heldPosition{partition.FetchPosition{Offset: 5}, 3}
		fo.position = partition.FetchPosition{Offset: offset, LogStartOffset: 1}
		f.takeBack(fo)
		f.addPosition(f.due[0])
		require.Equal(t, renewal, isRenewal(&f.req.Topics[0].Partitions[0]))
		require.Equal(t, renewal, fo.held.isAnsweredBy(8))
		require.True(t, fo.leaderIsUpToDate())
	}
}

func TestARenewalCrossesRecords(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*world)
		copies  int
	}{"this release": {func(*world) {}, 1}, "0.14": {(*world).leaderOf014, 2}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, nil, func(w *world) {
				c.prepare(w)
				checkpoint := make(heldCheckpoint)
				w.two.checkpoint = checkpoint
				leader, follower := w.pair(0, nil)
				written := leader.write(10)
				deleted := make(chan error, 1)
				go func() {
					_, err := leader.DeleteRecords(w.Context(), 1)
					deleted <- err
				}()
				pass(longLinger)
				w.net.SetLatency(oneWay)
				written += c.copies * leader.write(20)
				checkpoint <- nil
				pass(roundTrip + oneWay)
				require.True(w, leader.committed())
				require.Len(w, deleted, 1)
				require.NoError(w, <-deleted)
				pass(time.Second)
				w.requireSentOnce(written, [2]*replica{leader, follower})
				require.Zero(w, w.two.counted("errors"))
			})
		})
	}
}

func TestOffsetsThatFailedAreSentAgain(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var failed atomic.Bool
		leader, follower := w.pair(0, func(_, f *replica) {
			f.onOffsets = func() error {
				if failed.Swap(true) {
					return nil
				}
				return partition.ErrStorage
			}
		})
		leader.write(10)
		pass(time.Second)
		require.Equal(w, 1, w.two.counted("errors"))
		w.same(leader, follower)
	})
}

func TestAFullDiskIsTriedWithOneBatch(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var full atomic.Bool
		var stored atomic.Int32
		full.Store(true)
		leader, follower := w.pair(0, func(_, f *replica) {
			f.onAppend = func(partition.Fetched) error {
				if full.Load() {
					return partition.ErrDiskFull
				}
				stored.Add(1)
				return nil
			}
		})
		var batchBytes int
		for range 50 {
			batchBytes = leader.write(1000)
		}
		pass(10 * time.Second)
		require.Equal(w, w.two.counted("errors")*batchBytes, w.two.counted("received_bytes"))
		full.Store(false)
		pass(2 * time.Second)
		w.same(leader, follower)
		require.EqualValues(w, 2, stored.Load(), "one batch, and then the others at once")
	})
}

// Appends, offsets and syncs are slow or stuck at random, while the leader's log start moves.
func TestNoRecordIsSentTwiceOnASoundConnection(t *testing.T) {
	delays := []time.Duration{0, 0, 0, time.Millisecond, 2 * slowAppendThreshold, 3 * stuckAppendThreshold}
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			small := func(c *Config) { c.PartitionBytes, c.ResponseBytes, c.positionsMax = 3000, 5000, int(seed%3) }
			simulate(t, small, func(w *world) {
				rng := rand.New(rand.NewPCG(seed, 0))
				w.net.SetLatency(time.Duration(seed%4) * time.Millisecond)
				var pairs [5][2]*replica
				for i := range pairs {
					own := rand.New(rand.NewPCG(seed, uint64(i+1)))
					wait := func() error { time.Sleep(delays[own.IntN(len(delays))]); return nil }
					w.settings = map[string]string{"flush.messages": fmt.Sprint(1 + 1000*(i%2))}
					pairs[i][0], pairs[i][1] = w.pair(int32(i), func(_, f *replica) {
						f.onOffsets = wait
						f.onAppend = func(partition.Fetched) error { return wait() }
					})
				}
				ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
				defer cancel()
				var deletions sync.WaitGroup
				written := 0
				for range 200 {
					leader := pairs[rng.IntN(len(pairs))][0]
					written += leader.write(rng.IntN(2000))
					if rng.IntN(4) == 0 {
						to := leader.HighWatermark()
						deletions.Go(func() {
							_, err := leader.DeleteRecords(ctx, to)
							assert.NoError(w, err)
						})
					}
					pass(time.Duration(rng.IntN(20)) * time.Millisecond)
				}
				deletions.Wait()
				pass(10 * time.Second)
				w.requireSentOnce(written, pairs[:]...)
				require.Zero(w, w.two.counted("errors"))
			})
		})
	}
}
