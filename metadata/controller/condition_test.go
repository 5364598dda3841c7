package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

type reports map[cluster.BrokerID]request.Heartbeat

var (
	unfit  = request.Heartbeat{Condition: cluster.Unhealthy}
	late   = request.Heartbeat{Condition: cluster.Unhealthy, OnlyLate: true}
	ailing = request.Heartbeat{Condition: cluster.Degraded}
)

func cannotReach(id cluster.BrokerID) request.Heartbeat { return request.Heartbeat{Unreached: ids{id}} }

// report lets time pass while every broker sends heartbeats.
func (f *fleet) report(d time.Duration, said reports) {
	for end := f.now.Add(d); f.now.Before(end); f.now = f.now.Add(TickInterval) {
		for _, b := range f.img.Brokers() {
			beat := said[b.ID]
			beat.Broker, beat.Epoch, beat.CaughtUpTo = b.ID, b.Epoch, f.index
			f.must(beat)
		}
		f.play(f.c.Tick(f.now))
	}
}

func TestSidelining(t *testing.T) {
	const unmoved, moved = "leader=1; isr=[1 2 3]", "leader=2; isr=[2 3]"
	for name, c := range map[string]struct {
		said  reports
		lasts time.Duration
		want  string
	}{
		"an unfit leader":            {reports{1: unfit}, 2 * time.Second, moved},
		"an unfit follower":          {reports{3: unfit}, 2 * time.Second, "leader=1; isr=[1 2]"},
		"an outdated report":         {reports{1: unfit}, time.Second, unmoved},
		"an ailing leader":           {reports{1: ailing}, time.Minute, unmoved},
		"all unfit":                  {reports{1: unfit, 2: unfit, 3: unfit}, time.Minute, unmoved},
		"the others are about to be": {reports{1: unfit, 2: ailing, 3: ailing}, 8 * time.Second, unmoved},
		"the others are only slow":   {reports{1: unfit, 2: ailing, 3: ailing}, 10 * time.Second, moved},
		"no follower reaches it":     {reports{2: cannotReach(1), 3: cannotReach(1)}, 5 * time.Second, moved},
		"one follower does not":      {reports{2: cannotReach(1)}, time.Minute, unmoved},
		"no broker reaches any other": {
			reports{1: {Unreached: ids{2, 3}}, 2: {Unreached: ids{1, 3}}, 3: {Unreached: ids{1, 2}}}, time.Minute, unmoved,
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, 3).on(1, 2, 3)
			f.report(c.lasts, c.said)
			f.has(c.want)
			f.report(time.Second, nil)
			f.inSync(1, 2, 3)
		})
	}
}

// The disks of all brokers pause, and the controller waits for its own.
func TestReportsFromBeforeAPauseSidelineNoBroker(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	f.report(time.Second, nil)
	f.now = f.now.Add(time.Minute)
	f.must(request.Heartbeat{Broker: 1, Epoch: f.epoch(1), CaughtUpTo: f.index, Condition: cluster.Unhealthy})
	for end := f.now.Add(2 * time.Second); f.now.Before(end); f.now = f.now.Add(TickInterval) {
		f.play(f.c.Tick(f.now))
	}
	f.has("leader=1; isr=[1 2 3]")
}

func TestControllersAbsenceCountsAgainstNoBroker(t *testing.T) {
	for name, absence := range map[string]func(*fleet){
		"an election": (*fleet).newController,
		"a pause":     func(f *fleet) { f.now = f.now.Add(time.Minute) },
		"no commits": func(f *fleet) {
			f.c.cfg.LastCommit = func() time.Time { return time.Time{} }
			f.report(time.Second, nil)
			f.c.cfg.LastCommit = nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, 4).on(1, 2, 3, 4)
			f.report(time.Minute, nil)
			absence(f)
			f.report(f.cfg.Broker.SessionTimeout, reports{1: late, 2: late, 4: unfit})
			f.inSync(1, 2, 3)
			f.report(2*time.Second, reports{2: late, 4: unfit})
			f.inSync(1, 3)
		})
	}
}

func TestSidelinedBrokerKeepsWhatNoOtherCanLead(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	f.must(creation("alone", -1, -1, ids{1}))
	f.report(time.Minute, reports{1: unfit})
	f.newController()
	f.report(time.Minute, reports{1: unfit})
	f.has("leader=2")
	require.EqualValues(t, 1, f.topic("alone").Partitions[0].Leader)
	require.ErrorIs(t, f.ask(f.proposal(f.tp(), ids{1, 2, 3})), request.ErrIneligibleReplica)
}

func TestLateHeartbeatDoesNotUndoAShutdown(t *testing.T) {
	f := newFleet(t, 1)
	f.must(request.Heartbeat{Broker: 1, Epoch: f.epoch(1), CaughtUpTo: f.index, WantShutdown: true})
	f.beat(1)
	b, _ := f.img.Broker(1)
	require.True(t, b.ShuttingDown)
}
