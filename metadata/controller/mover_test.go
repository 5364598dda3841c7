package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/moves"
	"strandline/metadata/request"
)

// tick lets 500 ms pass, in which the unfenced brokers send heartbeats.
func (f *fleet) tick() {
	f.now = f.now.Add(500 * time.Millisecond)
	for _, b := range f.img.Brokers() {
		if !b.Fenced {
			f.must(request.Heartbeat{Broker: b.ID, Epoch: b.Epoch, CaughtUpTo: f.index, Cordoned: f.img.Movement().Cordoned})
		}
	}
	out := f.c.Tick(f.now)
	f.play(out)
	if out.Plan != nil {
		f.c.SetPlan(out.Plan(Brokers{Sizes: func() request.Sizes { return f.sizes }, Figures: f.figures}))
	}
}

func (f *fleet) wait(d time.Duration) {
	for end := f.now.Add(d); f.now.Before(end); {
		f.tick()
	}
}

// catchUp brings the running replicas into their ISRs.
func (f *fleet) catchUp() {
	for t := range f.img.Topics() {
		for n, p := range t.Partitions {
			isr := union(p.ISR, filter(p.Replicas, func(id cluster.BrokerID) bool {
				b, ok := f.img.Broker(id)
				return ok && b.Active()
			}))
			if p.Leader != cluster.NoBroker && len(isr) > len(p.ISR) {
				f.must(f.proposal(cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}, isr))
			}
		}
	}
}

func (f *fleet) status() request.MovesStatus { return f.c.describeMoves() }

func (f *fleet) finishMoves() {
	f.t.Helper()
	for range 200 {
		f.tick()
		f.catchUp()
		s := f.status()
		if !s.Rebalancing && len(s.Moving) == 0 &&
			!slices.ContainsFunc(s.Drains, func(d request.DrainStatus) bool { return !d.Done() }) {
			return
		}
	}
	f.t.Fatalf("the moves do not end: %+v", f.status())
}

func (f *fleet) hosted() (counts []int32) {
	for _, b := range f.img.Brokers() {
		counts = append(counts, moves.ReplicaCount(f.img, b.ID))
	}
	return counts
}

func (f *fleet) waitsFor(cause request.WaitCause) {
	f.t.Helper()
	require.True(f.t, slices.ContainsFunc(f.status().Waits, func(w request.Wait) bool { return w.Cause == cause }),
		"%+v", f.status())
}

func clusterSetting(key, value string) request.AlterConfigs {
	return request.AlterConfigs{
		Resources: []request.AlterConfig{{Kind: request.BrokerResource, Ops: []request.ConfigOp{{Key: key, Value: value}}}},
	}
}

// grown has 24 partitions on three brokers, and an empty fourth.
func grown(t *testing.T) *fleet {
	f := newFleet(t, 3)
	f.must(creation("t", 24, 3))
	f.join(4)
	return f
}

func TestSmallPartitionsMoveManyAtATime(t *testing.T) {
	f := grown(t)
	f.must(request.Drain{Broker: 1, Sizes: request.Sizes{}})
	f.wait(2 * time.Second)
	require.Len(t, f.status().Moving, 24)

	f = grown(t)
	topic, _ := f.img.Topic("t")
	sizes := request.Sizes{}
	for n := range topic.Partitions {
		sizes[cluster.TopicPartition{Topic: topic.ID, Partition: int32(n)}] = smallPartitionBytes
	}
	f.must(request.Drain{Broker: 1, Sizes: sizes})
	f.wait(2 * time.Second)
	require.Len(t, f.status().Moving, maxConcurrentCopiesPerBroker)
}

func TestRedirectedMoveKeepsItsOrigin(t *testing.T) {
	f := grown(t)
	f.join(5)
	before, _ := f.img.Topic("t")
	for _, id := range []cluster.BrokerID{1, 2} {
		f.must(request.Drain{Broker: id, Sizes: request.Sizes{}})
		f.wait(2 * time.Second)
		require.Len(t, f.status().Moving, 24)
		for _, move := range f.status().Moving {
			require.Equal(t, before.Partitions[move.Partition.Partition].Replicas, move.From)
			require.NotContains(t, move.To, id)
		}
	}
}

func TestNewControllerAsksForSizesUntilItHasThem(t *testing.T) {
	f := grown(t)
	f.must(request.Drain{Broker: 1, Sizes: request.Sizes{}})
	f.newController()
	f.wait(2 * time.Second)
	require.Len(t, f.status().Moving, maxConcurrentCopiesPerBroker)

	f.sizes = request.Sizes{}
	f.wait(partitionSizesRetryInterval)
	require.Len(t, f.status().Moving, 24)
}

func TestRebalance(t *testing.T) {
	f := grown(t)
	f.wait(time.Minute)
	require.Empty(t, f.status().Moving, "nothing moves unasked")

	f.must(request.Rebalance{Rate: 1000})
	f.wait(2 * time.Second)
	s := f.status()
	require.Len(t, s.Moving, maxConcurrentCopiesPerBroker)
	require.GreaterOrEqual(t, len(s.Pending), 18-maxConcurrentCopiesPerBroker)
	rate, limited := f.img.MoveRate(s.Moving[0].Partition)
	require.True(t, limited)
	require.EqualValues(t, 1000, rate)

	// It outlasts a failover, and a restart of the broker that it fills.
	f.newController()
	f.fence(4)
	f.wait(downBrokerTimeout / 2)
	require.Equal(t, s.Moving, f.status().Moving)
	f.waitsFor(request.WaitBroker)
	f.boot(4)
	f.finishMoves()
	require.Equal(t, []int32{18, 18, 18, 18}, f.hosted())
	require.Equal(t, []int{6, 6, 6, 6}, f.leaders())
	require.Empty(t, moves.NewSurvey(f.img, nil, nil, nil).ByCount().Moves)
	require.Zero(t, f.img.Movement().Rate)
}

// Partitions below their min ISR are not planned, but these are about to recover.
func TestRebalanceWaitsForReturningReplicas(t *testing.T) {
	f := grown(t)
	f.fence(2, 3)
	f.boot(2)
	f.boot(3)
	f.must(request.Rebalance{})
	f.wait(downBrokerTimeout / 2)
	require.True(t, f.status().Rebalancing)
	f.finishMoves()
	require.Equal(t, []int32{18, 18, 18, 18}, f.hosted())
	require.Equal(t, []int{6, 6, 6, 6}, f.leaders())
}

func TestMovesAreTakenBack(t *testing.T) {
	for name, stop := range map[string]func(*fleet){
		"cancel":      func(f *fleet) { f.must(request.Rebalance{Cancel: true}) },
		"dead target": func(f *fleet) { f.fence(4) },
		"drain":       func(f *fleet) { f.must(request.Drain{Broker: 4}) },
	} {
		f := grown(t)
		before := f.topic("t").Partitions
		f.must(request.Reassign{Partitions: []request.Reassignment{{Topic: "t", Replicas: ids{1, 2, 4}}}})
		f.must(request.Rebalance{})
		f.wait(2 * time.Second)
		require.Len(t, f.status().Moving, maxConcurrentCopiesPerBroker, name)
		stop(f)
		f.wait(downBrokerTimeout + 3*time.Second)
		require.False(t, f.status().Rebalancing, name)
		require.Empty(t, f.img.Movement().Moving, name)
		f.has("adding=[4]; removing=[3]") // the client's
		for n, p := range f.topic("t").Partitions[1:] {
			require.ElementsMatch(t, before[n+1].Replicas, p.ISR, name)
			if name == "cancel" {
				require.Equal(t, before[n+1].Replicas, p.Replicas)
			}
		}
	}
}

func TestDrain(t *testing.T) {
	f := newFleet(t, 3)
	f.must(creation("t", 12, 3))
	require.ErrorIs(t, f.ask(request.Drain{Broker: 9}), request.ErrUnknownBroker)
	require.ErrorContains(t, f.ask(request.Drain{Broker: 3}), "replication factor of 3")
	f.join(4)
	f.fence(4)
	require.ErrorContains(t, f.ask(request.Drain{Broker: 3}), "Broker 4 is down")
	f.boot(4)
	f.must(request.Drain{Broker: 3})
	f.finishMoves()

	f.must(creation("later", 4, 3))
	f.must(creation("__consumer_offsets", 4, 1))
	f.must(request.Rebalance{})
	f.finishMoves()
	require.ErrorIs(t, f.ask(creation("wide", 1, 4)), request.ErrInvalidReplicas)
	require.ErrorContains(t, f.ask(creation("named", -1, -1, ids{3})), "it is drained")
	require.ErrorContains(t, f.ask(move(1, 2, 3)), "it is drained")
	require.Zero(t, f.hosted()[2])

	f.must(request.Drain{Broker: 3, Cancel: true})
	f.must(creation("named", -1, -1, ids{3}))
	f.must(request.Drain{Broker: 3})
	f.finishMoves()
	f.fence(3)
	f.must(request.UnregisterBroker{Broker: 3})
	require.Empty(t, f.img.Movement().Drained)
}

func TestDrainKeepsRacks(t *testing.T) {
	f := newFleet(t, 0)
	for id, rack := range []string{"a", "b", "c", "a", "c"} {
		f.machine(cluster.BrokerID(id + 1)).Rack = rack
	}
	for id := range cluster.BrokerID(4) {
		f.join(id + 1)
	}
	f.on(1, 2, 3)
	require.ErrorContains(t, f.ask(request.Drain{Broker: 3}), "Add a broker in rack c")
	f.join(5)
	f.must(request.Drain{Broker: 3})
	f.finishMoves()
	f.has("replicas=[1 2 5]")
}

func TestADrainAsksOnlyForItsTargetToBeStarted(t *testing.T) {
	f := newFleet(t, 3)
	f.must(creation("t", 12, 3))
	f.join(4)
	f.must(request.Drain{Broker: 3})
	f.wait(time.Second)
	f.fence(4)
	for _, pause := range []time.Duration{2 * time.Second, time.Minute} { // before and after its moves are taken back
		f.wait(pause)
		waits := f.status().Waits
		require.Len(t, waits, 1)
		require.Equal(t, request.WaitBroker, waits[0].Cause)
		require.Regexp(t, `Broker 4 is down\. Start it\. This concerns 12 partitions\.$`, waits[0].Message)
	}
	f.boot(4)
	f.finishMoves()
}

func TestADrainNamesNoBrokerThatWouldNotHelp(t *testing.T) {
	f := newFleet(t, 0)
	for id, rack := range []string{"a", "b", "c", "a", "c"} {
		f.machine(cluster.BrokerID(id + 1)).Rack = rack
	}
	for id := range cluster.BrokerID(4) {
		f.join(id + 1)
	}
	f.on(1, 2, 3)
	f.fence(4)
	require.ErrorContains(t, f.ask(request.Drain{Broker: 3}), "Add a broker")
	f.join(5)
	f.fence(5)
	require.Regexp(t, `drained\. \S+ has no running broker to move to\. Broker 5 is down\. Start it\.$`,
		f.ask(request.Drain{Broker: 3}).Error())
}

func TestDrainWaitsForTheLastReplica(t *testing.T) {
	f := newFleet(t, 3).on(3, 2)
	f.fence(2, 3)
	f.must(request.Drain{Broker: 3})
	f.wait(time.Minute)
	f.has("replicas=[3 2]; elr=[3]")
	f.waitsFor(request.WaitOffline)
	f.boot(3)
	f.finishMoves()
	f.has("leader=1; replicas=[1 2]")
}

// The added replica is one of only two in sync, so no cancel may drop it.
func TestDrainOfTwoDeadReplicas(t *testing.T) {
	f := newFleet(t, 5).on(1, 2, 3)
	f.must(setting(minISRKey, "3"))
	f.fence(2, 3)
	f.must(request.Drain{Broker: 3})
	f.wait(2 * time.Second)
	f.catchUp()
	f.waitsFor(request.WaitInSync)
	f.must(request.Drain{Broker: 3, Cancel: true})
	f.wait(2 * time.Second)
	f.has("isr=[1 4]; removing=[3]")
	f.must(request.Drain{Broker: 2})
	f.finishMoves()
	f.has("replicas=[1 5 4]; isr=[1 4 5]")
}

func TestAutomaticMode(t *testing.T) {
	f := grown(t)
	f.must(creation("single", -1, -1, ids{2}))
	f.must(clusterSetting("auto.rebalance.replace.after.ms", "5000"))
	f.must(clusterSetting("auto.rebalance.enable", "true"))
	f.finishMoves()
	require.Empty(t, moves.NewSurvey(f.img, nil, nil, nil).ByCount().Moves)

	gone := f.topic("single").Partitions[0].Leader
	f.fence(gone)
	f.wait(4 * time.Second)
	require.Empty(t, f.status().Moving)
	f.wait(3 * time.Second)
	moving := f.status().Moving
	require.NotEmpty(t, moving)
	f.newController()
	f.tick()
	require.Equal(t, moving, f.status().Moving)
	for range 40 {
		f.tick()
		f.catchUp()
	}
	require.Equal(t, []request.DrainStatus{{Broker: gone, Automatic: true, Replicas: 1}}, f.status().Drains,
		"the offline partition stays")

	// It gets its share again, unless an operator cancels that.
	f.boot(gone)
	f.wait(2 * time.Second)
	require.NotEmpty(t, f.status().Moving)
	f.must(request.Rebalance{Cancel: true})
	f.wait(time.Minute)
	require.False(t, f.status().Rebalancing)
	require.EqualValues(t, 1, moves.ReplicaCount(f.img, gone))
}

func TestCordon(t *testing.T) {
	f := newFleet(t, 3).on(3, 1)
	dirs := f.machine(3).LogDirs
	cordon := func(dirs ...cluster.DirectoryID) {
		f.must(request.Heartbeat{Broker: 3, Epoch: f.epoch(3), CaughtUpTo: f.index, Cordoned: dirs})
	}
	cordon(dirs[1])
	f.must(creation("some", 4, 3))
	for _, p := range f.topic("some").Partitions {
		require.Equal(t, dirs[0], p.Dir(3))
	}
	cordon(dirs...)
	f.newController()
	f.must(creation("none", 12, 2))
	f.must(request.Rebalance{})
	f.finishMoves()
	require.EqualValues(t, 5, f.hosted()[2])
	require.ErrorIs(t, f.ask(creation("wide", 1, 3)), request.ErrInvalidReplicas)
	require.ErrorContains(t, f.ask(creation("named", -1, -1, ids{3})), "all its log directories are cordoned")
	f.must(move(1, 3))
	cordon()
	f.must(creation("wide", 1, 3))
}

// TestRandomMoves checks N12 at every tick and catch-up, and that the cluster ends balanced.
func TestRandomMoves(t *testing.T) {
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng, f := rand.New(rand.NewPCG(seed, 0)), newFleet(t, 0)
			for id := range cluster.BrokerID(6) {
				f.machine(id + 1).Rack = fmt.Sprint(uint64(id) % (1 + seed%3))
				f.join(id + 1)
				if id == 2 {
					f.must(creation("a", 10, 3))
					f.must(creation("b", 7, 2))
					f.must(creation("c", 4, 1))
				}
			}
			f.must(clusterSetting("auto.rebalance.replace.after.ms", "3000"))
			f.must(clusterSetting("auto.rebalance.enable", fmt.Sprint(seed%4 == 0)))
			for range 150 {
				id := cluster.BrokerID(1 + rng.IntN(6))
				switch b, _ := f.img.Broker(id); rng.IntN(12) {
				case 0:
					f.must(request.Rebalance{Cancel: rng.IntN(3) == 0})
				case 1:
					_ = f.ask(request.Drain{Broker: id, Cancel: rng.IntN(2) == 0}) // there may be no room
				case 2:
					f.fence(id)
				case 3, 4:
					if b.Fenced {
						f.boot(id)
					}
				case 5:
					f.newController()
				case 6:
					f.harmless(f.catchUp)
				default:
					f.harmless(f.tick)
				}
			}
			for _, b := range f.img.Brokers() {
				f.boot(b.ID)
				f.must(request.Drain{Broker: b.ID, Cancel: true})
			}
			f.answerWithEqualLogs()
			f.must(request.Rebalance{})
			f.finishMoves()
			require.Empty(t, moves.NewSurvey(f.img, nil, nil, nil).ByCount().Moves)
			leaders := f.leaders()
			require.LessOrEqual(t, leaders[5]-leaders[0], 1)
		})
	}
}

func (f *fleet) harmless(act func()) {
	racks := func(replicas ids) int {
		seen := map[string]bool{}
		for _, id := range replicas {
			seen[f.machine(id).Rack] = true
		}
		return len(seen)
	}
	before := f.img
	act()
	for t := range before.Topics() {
		for n, old := range t.Partitions {
			p := f.topic(t.Name).Partitions[n]
			why := fmt.Sprintf("%s\n%s", describe(old), describe(p))
			require.Equal(f.t, old.Replication(), p.Replication(), why)
			inSync := old.ISR
			if !p.Reassigning() && slices.Equal(p.Replicas, old.TargetReplicas()) {
				inSync = without(old.ISR, old.Adding) // the added replicas take the place of others
			}
			require.GreaterOrEqual(f.t, len(p.ISR), min(len(inSync), p.Replication()), why)
			require.GreaterOrEqual(f.t, racks(without(p.Replicas, p.Adding)), racks(without(old.Replicas, old.Adding)), why)
			for _, id := range without(p.Replicas, old.Replicas) {
				require.True(f.t, before.AcceptsNewReplicas(id), why)
			}
		}
	}
}

// The plan of the tick that takes moves back still counts them as done, so it ends nothing.
func TestRebalanceGoesOnWithoutADeadTarget(t *testing.T) {
	f := newFleet(t, 3)
	f.must(creation("t", -1, -1, ids{1}, ids{1}))
	f.must(request.Rebalance{})
	f.wait(2 * time.Second)
	f.fence(f.status().Moving[0].To[0])
	f.wait(downBrokerTimeout + 3*time.Second)
	f.finishMoves()
	require.EqualValues(t, 1, moves.ReplicaCount(f.img, 1))
	require.Empty(t, moves.NewSurvey(f.img, nil, nil, nil).ByCount().Moves)
}
