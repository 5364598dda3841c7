package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/request"
)

const (
	testWindow    = 10 * time.Second
	partitionSize = 10 << 20
)

// fleetLoad is what the brokers report of topic t.
type fleetLoad struct {
	written    map[int32]int64
	free       map[cluster.DirectoryID]int64 // without any replica; plenty if it is missing
	device     uint64                        // of every directory
	unmeasured time.Duration
	ended      bool // the traffic is only in the averages
}

func (f *fleet) figures() moves.Figures {
	if f.load == nil {
		return nil
	}
	all, topic := moves.Figures{}, f.topic("t")
	for _, b := range f.img.Brokers() {
		replicas, used := map[int32]moves.ReplicaFigures{}, map[cluster.DirectoryID]int64{}
		figures := moves.BrokerFigures{Window: testWindow}
		for n, p := range topic.Partitions {
			if !slices.Contains(p.ISR, b.ID) {
				continue
			}
			r := moves.ReplicaFigures{Leads: p.Leader == b.ID, Bytes: partitionSize, ToCopy: partitionSize}
			r.Written, r.Unmeasured = f.load.written[int32(n)], f.load.unmeasured
			replicas[int32(n)] = r
			used[p.Dir(b.ID)] += r.Bytes
			if !f.load.ended {
				figures.Recent += r.Written
			}
		}
		for _, dir := range b.LogDirs {
			free, ok := f.load.free[dir]
			if !ok {
				free = 1 << 40
			}
			if f.load.device != 0 {
				used[dir] = int64(len(replicas)) * partitionSize
			}
			space := moves.DirFigures{ID: dir, Device: f.load.device, Total: 1 << 40, Free: free - used[dir]}
			figures.Dirs = append(figures.Dirs, space)
		}
		figures.Replicas = map[string]map[int32]moves.ReplicaFigures{topic.ID.String(): replicas}
		all[b.ID] = figures
	}
	return all
}

// skewed has 60 partitions of one replica on three brokers. Only those of broker 1 are busy.
func skewed(t *testing.T) *fleet {
	f := newFleet(t, 3)
	f.must(creation("t", 60, 1))
	f.must(clusterSetting("load.window.ms", "10000"))
	f.load = new(fleetLoad)
	f.writeTo(1, 1<<20)
	return f
}

func (f *fleet) writeTo(id cluster.BrokerID, rate int64) {
	f.load.written = map[int32]int64{}
	for n, p := range f.topic("t").Partitions {
		if p.Leader == id {
			f.load.written[int32(n)] = rate
		}
	}
}

func (f *fleet) survey() *moves.Survey { return moves.NewSurvey(f.img, f.figures(), nil, nil) }

func (f *fleet) planByLoad() request.RebalanceByLoad {
	s := f.survey()
	return s.Request(s.ByLoad(nil), f.now)
}

func (f *fleet) automatic() *fleet {
	f.must(clusterSetting("auto.rebalance.enable", "true"))
	f.finishMoves()
	f.must(clusterSetting("auto.rebalance.by", "load"))
	return f
}

func TestARunByLoadEndsWithItsPlan(t *testing.T) {
	f := skewed(t)
	plan := f.planByLoad()
	plan.Rate = 1000
	f.must(plan)
	f.tick()
	rate, _ := f.img.MoveRate(f.status().Moving[0].Partition)
	require.EqualValues(t, 1000, rate)

	written := f.load.written
	f.writeTo(2, 1<<30)
	f.must(f.planByLoad())
	f.finishMoves()
	require.Equal(t, image.LoadComplete, f.img.LoadRun().State)
	require.Zero(t, f.c.missedMoves(plan.Moves))
	f.load.written = written
	require.Empty(t, f.planByLoad().Moves)
	require.Empty(t, f.survey().ByCount().Moves)

	f.must(plan)
	require.False(t, f.status().Rebalancing, "a repeated request starts nothing")
	plan.ID++
	require.ErrorContains(t, f.ask(plan), "has changed")
}

func TestARunByLoadSaysWhyItEndsEarly(t *testing.T) {
	for why, interrupt := range map[string]func(*fleet){
		"controller has changed": (*fleet).newController,
		"could not commit":       func(f *fleet) { f.c.Reset(f.img, f.now) },
		"cancelled":              func(f *fleet) { f.must(request.Rebalance{Cancel: true}) },
		"by count":               func(f *fleet) { f.must(request.Rebalance{}) },
		"emptied":                func(f *fleet) { f.must(request.Drain{Broker: 3}) },
		"joined":                 func(f *fleet) { f.join(4) },
		"new broker": func(f *fleet) {
			f.join(4)
			f.must(clusterSetting("auto.rebalance.enable", "true"))
		},
	} {
		f := skewed(t)
		plan := f.planByLoad()
		f.must(plan)
		f.tick()
		pending := len(f.status().Pending)
		require.Positive(t, pending)
		f.load = nil // repairs need no figures
		interrupt(f)
		f.wait(2 * time.Second)
		f.finishMoves()
		require.Contains(t, f.img.LoadRun().Stop, why)
		switch why {
		case "controller has changed":
			require.Equal(t, pending, f.c.missedMoves(plan.Moves), "only the running moves finish")
		case "cancelled":
			require.Equal(t, len(plan.Moves), f.c.missedMoves(plan.Moves))
		case "new broker":
			require.Equal(t, []int32{15, 15, 15, 15}, f.hosted())
		}
	}
}

func TestMissingFiguresGiveNoPlan(t *testing.T) {
	f := skewed(t)
	f.must(creation("new", 3, 1))
	require.Empty(t, f.survey().Gaps, "a new topic without traffic is not waited for")

	figures := f.figures()
	f.must(move(f.part().Leader%3 + 1))
	require.Empty(t, f.survey().Gaps, "a running move counts as finished")
	f.catchUp()
	s := moves.NewSurvey(f.img, figures, nil, nil)
	require.Equal(t, []moves.Gap{{Broker: f.part().Leader, Replicas: 1, Wait: testWindow}}, s.Gaps)
	require.Empty(t, s.ByLoad(nil).Moves)

	figures = f.figures()
	delete(figures, 2)
	require.Equal(t, []moves.Gap{{Broker: 2, Absent: true}}, moves.NewSurvey(f.img, figures, nil, nil).Gaps)
}

func TestAutomaticLoadHoldsBack(t *testing.T) {
	for code, change := range map[moves.VerdictCode]func(*fleet){
		"":              func(f *fleet) { f.must(clusterSetting("auto.rebalance.by", "count")) },
		moves.Idle:      func(f *fleet) { f.writeTo(1, 1000) },
		moves.Unhealthy: func(f *fleet) { f.fence(3) },
		moves.Measuring: func(f *fleet) { f.load.unmeasured = time.Second },
		moves.Watching:  func(f *fleet) { f.load.ended = true },
		moves.Even: func(f *fleet) {
			for n := range int32(60) {
				f.load.written[n] += 2 << 20 // broker 1 is 29 % above the mean
			}
		},
	} {
		f := skewed(t).automatic()
		change(f)
		f.wait(3 * testWindow)
		require.EqualValues(t, code, f.status().AutoState)
		require.Zero(t, f.img.LoadRun(), code)
	}
}

func TestAutomaticLoadWaitsAWindowAndLetsPartitionsRest(t *testing.T) {
	for _, failover := range []bool{false, true} {
		f := skewed(t).automatic()
		f.wait(testWindow)
		require.Zero(t, f.img.LoadRun())
		f.wait(testWindow / 2)
		f.finishMoves()
		first := f.img.LoadRun()
		require.Equal(t, image.LoadComplete, first.State)

		for n := range f.load.written { // only partitions that have just moved stay busy
			if f.topic("t").Partitions[n].Leader != 2 {
				delete(f.load.written, n)
			}
		}
		if failover {
			f.newController()
		}
		f.wait(moves.RestWindows*testWindow - time.Second)
		require.EqualValues(t, moves.Resting, f.status().AutoState)
		require.Equal(t, first, f.img.LoadRun())
		f.wait(testWindow / 2)
		require.Equal(t, image.LoadRunning, f.img.LoadRun().State)
	}
}

func TestMovesKeepToTheRoomOnDisks(t *testing.T) {
	f := newFleet(t, 3)
	f.must(creation("t", 24, 3))
	full, small := f.newDir(), f.newDir()
	f.machine(4).LogDirs = []cluster.DirectoryID{full, small}
	f.join(4)
	f.load = &fleetLoad{free: map[cluster.DirectoryID]int64{full: 0, small: 6 * partitionSize}}
	f.must(request.Rebalance{})
	f.wait(2 * planLifetime) // later plans count what the running moves will take
	f.finishMoves()
	require.Equal(t, 6, f.img.ReplicasIn(small))
	require.Equal(t, 12, f.survey().ByCount().LeftOut)

	f.must(request.Drain{Broker: 1})
	f.wait(5 * time.Second)
	f.waitsFor(request.WaitDisk)
	require.Zero(t, f.img.ReplicasIn(full))
	f.load = nil
	f.wait(moves.SilenceBridged)
	require.Equal(t, 6, f.img.ReplicasIn(small)+f.img.ReplicasIn(full), "a short silence makes no room")
	f.wait(2 * figuresLifetime)
	f.catchUp()
	f.wait(2 * time.Second)
	require.Contains(t, f.status().UnknownRoom, cluster.BrokerID(4))
	f.finishMoves()
}

func TestDirectoriesOnOneFileSystemShareItsRoom(t *testing.T) {
	f := newFleet(t, 3)
	f.must(creation("t", 24, 3))
	a, b := f.newDir(), f.newDir()
	f.machine(4).LogDirs = []cluster.DirectoryID{a, b}
	f.join(4)
	f.load = &fleetLoad{free: map[cluster.DirectoryID]int64{a: 6 * partitionSize, b: 6 * partitionSize}, device: 1}
	f.must(request.Rebalance{})
	f.wait(2 * planLifetime)
	f.finishMoves()
	require.Equal(t, 3, f.img.ReplicasIn(a))
	require.Equal(t, 3, f.img.ReplicasIn(b))
}

// withNearlyFullBroker has a fourth broker without replicas, whose disk is 87 % full.
func withNearlyFullBroker(t *testing.T) (*fleet, cluster.DirectoryID) {
	f := newFleet(t, 3)
	f.must(creation("t", 4, 3))
	dir := f.newDir()
	f.machine(4).LogDirs = []cluster.DirectoryID{dir}
	f.join(4)
	f.load = &fleetLoad{free: map[cluster.DirectoryID]int64{dir: 1 << 37}}
	f.must(clusterSetting("auto.rebalance.replace.after.ms", "1000"))
	f.must(clusterSetting("auto.rebalance.enable", "true"))
	f.tick()
	f.newController()
	f.finishMoves()
	require.Zero(t, f.img.ReplicasIn(dir), "an automatic rebalance adds nothing, also after a failover")
	return f, dir
}

func TestAnOperatorMayFillANearlyFullDisk(t *testing.T) {
	f, dir := withNearlyFullBroker(t)
	f.must(request.Rebalance{})
	f.wait(2 * time.Second)
	require.Equal(t, []cluster.BrokerID{4}, f.status().Overfilled)
	f.finishMoves()
	require.Equal(t, 3, f.img.ReplicasIn(dir))
	require.Empty(t, f.status().Overfilled)
}

func TestAReplacementWaitsForANearlyFullDisk(t *testing.T) {
	for _, release := range []request.Request{request.Drain{Broker: 3}, clusterSetting("min.insync.replicas", "3")} {
		f, dir := withNearlyFullBroker(t)
		f.fence(3)
		f.wait(5 * time.Second)
		f.waitsFor(request.WaitNearlyFull)
		require.Contains(t, f.status().Waits[0].Message, "t-0, t-1, t-2, t-3")
		require.Zero(t, f.img.ReplicasIn(dir))
		f.must(release)
		f.wait(5 * time.Second)
		require.Equal(t, 4, f.img.ReplicasIn(dir))
	}
}
