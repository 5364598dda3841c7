package replication

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestAnAppendCostsOneRoundAndNothingForIdlePartitions(t *testing.T) {
	simulate(t, nil, func(w *world) {
		leader, follower := w.pair(0, nil)
		idleLeader, idleFollower := w.pair(1, nil)
		rounds, calls := w.two.counted("fetches"), idleLeader.calls.Load()+idleFollower.calls.Load()
		for range 100 {
			leader.write(100)
			require.True(w, leader.committed())
			pass(time.Millisecond)
		}
		require.Equal(w, rounds+100, w.two.counted("fetches"))
		pass(longLinger)
		w.same(leader, follower)
		pass(time.Minute)
		require.Equal(w, calls, idleLeader.calls.Load()+idleFollower.calls.Load())
		require.Equal(w, rounds+101+120, w.two.counted("fetches"))
		require.Zero(w, w.two.counted("errors"))
	})
}

func TestAReadThatMissesRecordsIsRepeated(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var overlaps atomic.Bool // with a compaction
		leader, follower := w.pair(0, func(leader, _ *replica) {
			leader.onRead = func(r *partition.ReadResult) error {
				if overlaps.Load() {
					r.Release()
					r.Bytes = 0
				}
				return nil
			}
		})
		overlaps.Store(true)
		leader.write(100)
		pass(time.Minute)
		require.False(w, leader.committed())
		overlaps.Store(false)
		pass(2 * partition.FollowerReadEvery)
		w.same(leader, follower)
	})
}

func TestALeaderThatLearnsItsRoleLateCostsNoTime(t *testing.T) {
	simulate(t, nil, func(w *world) {
		w.pair(0, nil)
		leader, follower := w.one.open(1), w.two.open(1)
		for epoch := range cluster.LeaderEpoch(2) { // first it is not hosted, then it has an older epoch
			follower.become(1, epoch)
			pass(700 * time.Millisecond)
			reads := leader.calls.Load()
			pass(3 * partition.FollowerReadEvery)
			require.Equal(w, reads, leader.calls.Load(), "the session does not poll")
			leader.become(1, epoch)
			leader.write(10)
			require.True(w, leader.committed())
		}
	})
}

func TestAFollowerAdoptsTheLogStart(t *testing.T) {
	simulate(t, nil, func(w *world) {
		leader, follower := w.one.open(0), w.two.open(0)
		leader.become(1, 0, 1)
		for range 5 {
			leader.write(10)
		}
		_, err := leader.DeleteRecords(w.Context(), 2)
		require.NoError(w, err)
		leader.become(1, 1)
		follower.become(1, 1)
		pass(longLinger)
		w.same(leader, follower)
		ctx, cancel := context.WithTimeout(w.Context(), 3*shortLinger)
		defer cancel()
		_, err = leader.DeleteRecords(ctx, 4)
		require.NoError(w, err)
		require.EqualValues(w, 4, follower.LogStartOffset())
	})
}

// heldCheckpoint takes the result of each write from the channel.
type heldCheckpoint chan error

func (c heldCheckpoint) Persist(ctx context.Context, _ cluster.TopicPartition, _ cluster.Offset) error {
	select {
	case err := <-c:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestAFollowerFetchesWhileItPersistsTheLogStart(t *testing.T) {
	simulate(t, nil, func(w *world) {
		checkpoint := make(heldCheckpoint)
		w.two.checkpoint = checkpoint
		leader, follower := w.pair(0, nil)
		leader.write(10)
		deleted := make(chan error, 1)
		go func() {
			_, err := leader.DeleteRecords(w.Context(), 1)
			deleted <- err
		}()
		pass(time.Second)
		leader.write(10)
		require.True(w, leader.committed())
		fetches := w.two.counted("fetches")
		pass(time.Second)
		require.LessOrEqual(w, w.two.counted("fetches")-fetches, 4, "the old log start offset causes no polling")

		checkpoint <- partition.ErrDiskFull
		pass(2 * time.Second)
		require.Empty(w, deleted, "the offset is not durable on the follower (partition P9)")
		require.Zero(w, follower.LogStartOffset())

		checkpoint <- nil // the follower tries again, although the leader is idle
		synctest.Wait()
		require.Len(w, deleted, 1)
		require.NoError(w, <-deleted)
	})
}

func TestTroubleStaysWithItsPartition(t *testing.T) {
	until := func(repaired chan struct{}, err error) error {
		select {
		case <-repaired:
			return nil
		default:
			return err
		}
	}
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	for name, trouble := range map[string]func(l, f *replica, repaired chan struct{}){
		"full disk": func(_, f *replica, repaired chan struct{}) {
			f.onAppend = func(partition.Fetched) error { return until(repaired, partition.ErrDiskFull) }
		},
		"stuck append": func(_, f *replica, repaired chan struct{}) {
			f.onAppend = func(partition.Fetched) error { <-repaired; return nil }
		},
		"stuck sync": func(_, f *replica, repaired chan struct{}) { f.synced = repaired },
		"unreadable leader": func(l, _ *replica, repaired chan struct{}) {
			l.onRead = func(*partition.ReadResult) error { return until(repaired, partition.ErrStorage) }
		},
		"needed store hangs": func(l, f *replica, repaired chan struct{}) {
			l.onRead, f.onTier = func(*partition.ReadResult) error { return until(repaired, partition.ErrMovedToTier) }, hang
		},
		"preferred store hangs": func(_, f *replica, _ chan struct{}) { f.prefers, f.onTier = true, hang },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, nil, func(w *world) {
				repaired := make(chan struct{})
				healthy, _ := w.pair(0, nil)
				leader, follower := w.pair(1, func(l, f *replica) { trouble(l, f, repaired) })
				leader.write(100)
				pass(2 * stuckAppendThreshold)
				for range 400 {
					healthy.write(200)
					pass(backgroundJobWait)
					require.True(w, healthy.committed())
					pass(10 * time.Millisecond)
				}
				require.False(w, leader.committed())
				failures := w.two.counted("errors")
				require.Less(w, failures, 30)
				close(repaired)
				pass(2 * time.Second)
				require.Equal(w, failures, w.two.counted("errors"), "held records must stay intact")
				pass(requiredTierStartTimeout)
				w.same(leader, follower)
				require.LessOrEqual(w, w.two.log.count("WARN"), 1)
			})
		})
	}
}

func TestPartitionsTakeTurnsUnderTheByteLimits(t *testing.T) {
	simulate(t, func(c *Config) { c.PartitionBytes, c.ResponseBytes = 100, 100 }, func(w *world) {
		w.settings = map[string]string{"max.message.bytes": "9000000"}
		w.net.Cut("one", "two")
		const partitions, batches = 4, 5
		order := make(chan int32, partitions*batches)
		for i := range int32(partitions) {
			leader, follower := w.pair(i, func(_, f *replica) {
				f.onAppend = func(partition.Fetched) error { order <- i; return nil }
			})
			leader.write(5 << 20)
			for range batches - 1 {
				leader.write(1000)
			}
			defer w.same(leader, follower)
		}
		w.net.RepairAll()
		pass(5 * time.Second)
		require.Len(w, order, partitions*batches)
		require.GreaterOrEqual(w, w.two.counted("fetches"), partitions*batches)
		for range batches {
			require.ElementsMatch(w, []int32{0, 1, 2, 3}, []int32{<-order, <-order, <-order, <-order})
		}
	})
}

func TestAFollowerHasMorePartitionsThanOneRequestHolds(t *testing.T) {
	simulate(t, func(c *Config) { c.positionsMax = 2 }, func(w *world) {
		var pairs [][2]*replica
		for i := range int32(9) {
			leader, follower := w.pair(i, nil)
			pairs = append(pairs, [2]*replica{leader, follower})
		}
		w.net.Cut("one", "two") // the next session starts with every position
		pass(time.Minute)
		w.net.RepairAll()
		pass(time.Minute)
		for range 3 {
			for _, p := range pairs {
				p[0].write(10)
			}
			pass(longLinger)
			for _, p := range pairs {
				w.same(p[0], p[1])
			}
		}
	})
}

func TestALeaderTakesTheLargestRequestOfAFollower(t *testing.T) {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.ReplicaState.ID = fetchVersion, 2
	for i := range int32(defaultPartitionsPerFetchMax) {
		at := partition.FetchPosition{MissingBasis: partition.CompactionBasis{End: 1}, SameLeaderEpochs: 1}
		markRenewal(addFetchPosition(req, cluster.TopicPartition{Partition: i}, at, 1, true))
	}
	_, err := decodeRequest(kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)[frameLengthBytes:],
		new(kmsg.FetchRequest))
	require.NoError(t, err)
}

func TestTheCompactionBoundReachesTheFollower(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var got atomic.Int64
		leader, _ := w.pair(0, func(l, f *replica) {
			l.onRead = func(r *partition.ReadResult) error { r.TombstonesBelow = 1 << 40; return nil }
			f.onAppend = func(f partition.Fetched) error { got.Store(int64(f.TombstonesBelow)); return nil }
		})
		leader.write(10)
		require.EqualValues(w, 1<<40, got.Load())
	})
}

func TestManyLostLeadersAreLoggedOnce(t *testing.T) {
	simulate(t, nil, func(w *world) {
		for id := cluster.BrokerID(3); id < 13; id++ {
			w.sources.Store(id, "gone:9092")
			follower, both := w.two.open(int32(id)), []cluster.BrokerID{id, 2}
			_, err := follower.BeginRole(partition.Leadership{Leader: id, Replicas: both, ISR: both})
			require.NoError(w, err)
			w.two.RoleChanged(follower)
		}
		pass(repeatWarningEvery)
		require.Equal(w, 1, w.two.log.count("WARN"))
		pass(repeatWarningEvery)
		require.Equal(w, 2, w.two.log.count("WARN"))
	})
}

func TestADeadLinkEndsOnBothSidesAndIsLoggedOnce(t *testing.T) {
	simulate(t, nil, func(w *world) {
		leader, follower := w.pair(0, nil)
		w.net.Cut("one", "two")
		leader.write(900_000)
		pass(15 * time.Second)
		require.Positive(w, w.two.counted("errors"))
		require.Empty(w, w.one.sessions)
		pass(2 * time.Minute)
		require.Equal(w, 1, w.two.log.count("WARN"))
		w.net.RepairAll()
		pass(7 * time.Second)
		w.same(leader, follower)
	})
}

func TestOnlyTheLeaderItselfIsFollowed(t *testing.T) {
	for want, id := range map[string]cluster.BrokerID{"another cluster": 1, "another node": 3} {
		simulate(t, nil, func(w *world) {
			w.start(id, "other", map[cluster.BrokerID]string{1: "theirs", 3: "ours"}[id])
			w.sources.Store(cluster.BrokerID(1), "other:9092")
			leader, _ := w.pair(0, nil)
			leader.write(10)
			pass(10 * time.Second)
			require.Equal(w, 1, w.two.log.count(want))
			w.one.listen("one:9999")
			w.two.BrokersChanged()
			synctest.Wait()
			require.True(w, leader.committed(), "a new address is used at once")
		})
	}
}

func TestANewConnectionWaitsForTheOldOnesWork(t *testing.T) {
	simulate(t, nil, func(w *world) {
		var appends atomic.Int32
		leader, follower := w.pair(0, func(_, f *replica) {
			f.onAppend = func(partition.Fetched) error {
				appends.Add(1)
				<-time.After(time.Second)
				return nil
			}
		})
		leader.write(10)
		w.one.listen("one:9999")
		w.two.BrokersChanged()
		pass(2 * time.Second)
		w.same(leader, follower)
		require.EqualValues(w, 1, appends.Load())
	})
}

func TestARemovedReplicaLeavesTheSession(t *testing.T) {
	simulate(t, nil, func(w *world) {
		leader, follower := w.pair(0, nil)
		_, last := w.pair(1, nil)
		w.two.Removed(follower.TopicPartition())
		synctest.Wait()
		leader.write(10)
		require.Zero(w, w.two.counted("received_bytes"))
		w.two.Removed(last.TopicPartition())
		synctest.Wait()
		require.Empty(w, w.one.sessions)
	})
}

func TestBadRequestsEndOnlyTheirConnection(t *testing.T) {
	fetch := func(version int16, id int32, epoch int64) []byte {
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.ReplicaState.ID, req.ReplicaState.Epoch = version, id, epoch
		return kmsg.NewRequestFormatter().AppendRequest(nil, req, 0)
	}
	simulate(t, nil, func(w *world) {
		leader, _ := w.pair(0, nil)
		for name, frame := range map[string][]byte{
			"negative length":     {0xff, 0, 0, 0},
			"short":               {0, 0, 0, 1, 1},
			"never complete":      {0x7f, 0, 0, 0, 1},
			"old version":         fetch(15, 2, 7),
			"another broker":      fetch(fetchVersion, 3, 7),
			"earlier incarnation": fetch(fetchVersion, 2, 6),
		} {
			conn, _, err := w.two.cfg.Mesh.Open(w.Context(), w.two.cfg.Source(1).Endpoint, FetchStreamKind)
			require.NoError(w, err)
			_, err = conn.Write(frame)
			require.NoError(w, err)
			got, _ := io.ReadAll(conn)
			require.Empty(w, got, name)
			leader.write(10)
			require.True(w, leader.committed(), name)
		}
	})
}

// The brokers learn of each election in either order, and the old leader keeps writing.
func TestReplicasConvergeUnderElectionsAndFaults(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(c *Config) { c.ResponseBytes = 5000 }, func(w *world) {
				converge(w, rand.New(rand.NewPCG(seed, 0)), func() {})
			})
		})
	}
}

// converge calls disturb after each of its steps.
func converge(w *world, rng *rand.Rand, disturb func()) {
	w.net.SetLatency(time.Millisecond)
	sometimesSlow := func(f partition.Fetched) error {
		<-time.After(map[int]time.Duration{0: 2 * slowAppendThreshold, 1: 3 * stuckAppendThreshold}[len(f.Records)%16])
		return nil
	}
	var pairs [4][2]*replica
	for i := range pairs {
		w.settings = map[string]string{"flush.messages": fmt.Sprint(1 + 1000*i)}
		pairs[i][0], pairs[i][1] = w.pair(int32(i), func(l, f *replica) {
			l.onAppend, f.onAppend = sometimesSlow, sometimesSlow
		})
	}
	for epoch := range cluster.LeaderEpoch(150) {
		pair, leader, event := pairs[rng.IntN(len(pairs))], cluster.BrokerID(1+rng.IntN(2)), rng.IntN(12)
		for _, i := range rng.Perm(2) {
			if _, leads := pair[i].Leading(); leads {
				pair[i].write(rng.IntN(4000))
			}
			if event < 3 {
				pair[i].become(leader, epoch+1)
			}
			pass(time.Duration(rng.IntN(8)) * time.Millisecond)
		}
		if event == 3 {
			w.net.Reset("one", "two")
		}
		disturb()
	}
	pass(time.Second)
	for _, pair := range pairs {
		w.same(pair[0], pair[1])
	}
}

type submitFunc func(context.Context, request.ChangeISRs) (request.Result, error)

func (f submitFunc) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	return f(ctx, req.(request.ChangeISRs))
}

func TestAFailedDialVisitsNoFollower(t *testing.T) {
	f := &fetcher{set: new(fetcherSet), parts: map[cluster.TopicPartition]*follower{{}: {state: stateRequested}}}
	require.Error(t, f.disconnect(f.connect()))
	require.Empty(t, f.due)
}

func TestProposalsAreGroupedByTopic(t *testing.T) {
	sent := make(chan byte, 4)
	controller := submitFunc(func(ctx context.Context, req request.ChangeISRs) (request.Result, error) {
		for _, c := range req.Changes {
			sent <- c.Partition.Topic[0]
		}
		<-ctx.Done()
		return nil, request.ErrNotController
	})
	simulate(t, func(c *Config) { c.Controller = controller }, func(w *world) {
		for n, topic := range []byte{9, 2, 1, 2} { // the others wait for the first
			w.one.Propose(partition.ISRProposal{
				Partition: cluster.TopicPartition{Topic: cluster.TopicID{topic}, Partition: int32(n)},
				Done:      func(error) {},
			})
			synctest.Wait()
		}
		pass(3 * proposalTimeout)
		require.Equal(w, []byte{9, 1, 2, 2}, []byte{<-sent, <-sent, <-sent, <-sent})
	})
}

func TestProposalsAreBatchedAndAlwaysAnswered(t *testing.T) {
	controller := submitFunc(func(ctx context.Context, req request.ChangeISRs) (request.Result, error) {
		if len(req.Changes) == 2 && req.Changes[1].BrokerEpoch == 7 {
			return request.ISRsChanged{Errs: []error{nil, request.ErrIneligibleReplica}}, nil
		}
		<-ctx.Done()
		return nil, ctx.Err()
	})
	simulate(t, func(c *Config) { c.Controller = controller }, func(w *world) {
		outcomes := make(chan error, 3)
		for range 3 {
			w.one.Propose(partition.ISRProposal{Done: func(err error) { outcomes <- err }})
			synctest.Wait()
		}
		require.ErrorIs(w, <-outcomes, request.ErrOutcomeUnknown)
		require.NoError(w, <-outcomes)
		require.ErrorIs(w, <-outcomes, request.ErrIneligibleReplica)
	})
}

func TestTheLeaderKnowsAFollowersLowDisksWhileItIsConnected(t *testing.T) {
	var low atomic.Pointer[[]cluster.DirectoryID]
	low.Store(new([]cluster.DirectoryID))
	simulate(t, func(c *Config) { c.LowDirs = func() []cluster.DirectoryID { return *low.Load() } }, func(w *world) {
		leader, follower := w.pair(0, nil)
		for _, dirs := range [][]cluster.DirectoryID{{{1}, {2}}, nil, {{2}}} {
			low.Store(&dirs)
			pass(time.Second)
			require.Equal(w, dirs, w.one.LowDirsOfFollowers()[2], "an idle follower reports too")
		}
		leader.write(100)
		require.True(w, leader.committed(), "a low disk still takes records")
		follower.become(2, 1)
		pass(time.Second)
		require.Empty(w, w.one.LowDirsOfFollowers())
	})
}
