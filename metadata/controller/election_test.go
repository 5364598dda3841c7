package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// All brokers die unnoticed and return in every order, with every set of disks replaced.
func TestAllKilled(t *testing.T) {
	for _, order := range []ids{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		for variant := range 16 {
			wiped := func(id cluster.BrokerID) bool { return variant>>id&1 == 1 }
			late := variant&1 == 1
			t.Run(fmt.Sprint(order, filter(order, wiped), late), func(t *testing.T) {
				f := newFleet(t, 3).on(1, 2, 3)
				f.newController()
				for n, id := range order {
					if wiped(id) {
						f.wipe(id)
					}
					if late {
						f.fence(order[n:]...)
					}
					f.boot(id)
				}
				f.answerWithEqualLogs()
				if !wiped(1) {
					f.has("leader=1")
					return
				}
				f.boot(1)
				f.has("leader=-1; last=[1]")
				f.must(election(request.ElectUnclean))
				require.Equal(t, wiped(2) && wiped(3), wiped(f.part().Leader))
			})
		}
	}
}

func TestReconciliationSkipsAShortISRThatIsSettled(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	skips := func() bool {
		set := f.c.newChangeSet()
		return set.needsNoChange(f.part(), set.electionSettings(f.topic("t")))
	}
	f.fence(3)
	require.True(t, skips())
	f.fence(2)
	f.has("leader=1; elr=[2]")
	require.False(t, skips(), "an unclean start must still remove a replica from the ELR")
}

func TestLastLeadersDisk(t *testing.T) {
	for name, run := range map[string]func(*testing.T, *fleet){
		"returns after a start without it": func(_ *testing.T, f *fleet) {
			original := f.machine(1).LogDirs
			f.wipe(1)
			f.boot(1)
			f.has("leader=-1")
			f.fence(1)
			f.machine(1).LogDirs = original
			f.boot(1)
			f.answerWithEqualLogs()
			f.has("leader=1")
		},
		"is the one of two that is kept": func(_ *testing.T, f *fleet) {
			f.machine(1).LogDirs[1] = f.newDir()
			f.boot(1)
			f.answerWithEqualLogs()
			f.has("leader=1")
		},
		"is replaced after a clean stop": func(_ *testing.T, f *fleet) {
			f.machine(1).LogDirs[0], f.machine(1).PreviousEpoch = f.newDir(), f.epoch(1)
			f.boot(1)
			f.assign(1, f.machine(1).LogDirs[1])
			f.has("leader=-1; elr=[]")
		},
		"is replaced after the replica has moved": func(_ *testing.T, f *fleet) {
			f.assign(1, f.machine(1).LogDirs[1])
			f.machine(1).LogDirs[0] = f.newDir()
			f.boot(1)
			f.answerWithEqualLogs()
			f.has("leader=1")
		},
		"has lost the folder": func(_ *testing.T, f *fleet) {
			f.machine(1).Missing, f.machine(1).PreviousEpoch = []cluster.TopicPartition{f.tp()}, f.epoch(1)
			f.boot(1)
			f.answerWithEqualLogs()
			f.has("leader=3; elr=[]")
		},
		"fails and recovers": func(_ *testing.T, f *fleet) {
			f.boot(1)
			f.answerWithEqualLogs()
			f.assign(1, cluster.LostDirectory)
			f.has("leader=-1")
			f.assign(1, f.machine(1).LogDirs[0])
			f.answerWithEqualLogs()
			f.has("leader=1")
		},
		"is no choice of an unclean election": func(t *testing.T, f *fleet) {
			f.fence(2, 3)
			f.wipe(1)
			f.boot(1)
			f.must(setting(uncleanElectionConfigKey, "true"))
			require.ErrorIs(t, f.ask(election(request.ElectUnclean)), request.ErrNoEligibleLeader)
			f.beat(2)
			f.has("leader=2")
		},
		"is given up by name": func(t *testing.T, f *fleet) {
			r := election(request.ElectNamed)
			e := &r.Partitions[0]
			require.ErrorIs(t, f.ask(r), request.ErrNoEligibleLeader)
			e.Leader = 2
			require.ErrorIs(t, f.ask(r), request.ErrFencedLeaderEpoch)
			e.LeaderEpoch = f.part().LeaderEpoch
			require.ErrorIs(t, f.ask(r), request.ErrStaleBrokerEpoch)
			e.BrokerEpoch = f.epoch(2)
			f.must(r)
			f.has("leader=2; elr=[]")
			require.ErrorIs(t, f.ask(r), request.ErrElectionNotNeeded)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, 3).on(1, 2, 3)
			f.fence(2, 3, 1)
			f.boot(2)
			f.boot(3)
			f.has("leader=-1; elr=[1]; last=[1]")
			run(t, f)
		})
	}
}

func TestOnlyReplicaOnNewDisk(t *testing.T) {
	for _, restored := range []bool{false, true} {
		f := newFleet(t, 1)
		if restored { // its directory is not known
			f.must(request.RestoreTopics{
				Broker: 1,
				Topics: []request.RestoredTopic{{ID: cluster.TopicID{9}, Name: "t", Partitions: 1}},
			})
		} else {
			f.on(1).fence(1)
			f.wipe(1)
			f.boot(1)
			f.has("leader=1") // a lone broker goes on
		}
		f.fence(1)
		f.join(2)
		f.wipe(1)
		f.boot(1)
		f.has("leader=-1")
		f.must(election(request.ElectUnclean))
		f.boot(1)
		f.has("leader=1")
	}
}

func TestMinISRAndELR(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	f.fence(3, 2)
	f.must(setting(minISRKey, "3"))
	f.has("isr=[1]; elr=[2]; min=3")
	f.fence(1)
	f.must(setting(minISRKey, "1"))
	f.has("elr=[2 1]; min=1")
	f.beat(3, 2)
	f.has("leader=2; elr=[]")
}

func TestProposals(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	f.inSync(1, 2)
	grow := f.proposal(f.tp(), ids{1, 2, 3})
	f.boot(3)
	require.ErrorIs(t, f.ask(grow), request.ErrIneligibleReplica, "it fetched before its restart")
	grow.Epochs[2] = cluster.NoBrokerEpoch
	require.ErrorIs(t, f.ask(grow), request.ErrIneligibleReplica)

	// An unchanged ISR voids the proposal, even within one batch.
	out := f.c.Handle(request.ChangeISRs{
		Changes: []request.ChangeISR{f.proposal(f.tp(), ids{1, 2}), f.proposal(f.tp(), ids{1, 2, 3})},
	}, f.now)
	f.play(out)
	result, err := out.Reply(f.img)
	require.NoError(t, err)
	require.ErrorIs(t, result.(request.ISRsChanged).Errs[1], request.ErrStalePartitionEpoch)
	f.has("isr=[1 2]")
}

func TestLeadersSpreadAndReturn(t *testing.T) {
	f := newFleet(t, 3)
	f.must(creation("t", -1, -1, slices.Repeat([]ids{{1, 2, 3}}, 6)...))
	f.boot(1)
	require.Equal(t, []int{3, 3}, f.leaders())
	require.ErrorIs(t, f.ask(election(request.ElectPreferred)), request.ErrPreferredUnavailable)
	for n := range int32(6) {
		f.must(f.proposal(cluster.TopicPartition{Topic: f.tp().Topic, Partition: n}, ids{1, 2, 3}))
	}
	f.must(election(request.ElectPreferred))
	require.ErrorIs(t, f.ask(election(request.ElectPreferred)), request.ErrElectionNotNeeded)
	for range 300 {
		require.Equal(t, []int{1, 2, 3}, f.leaders())
		f.now = f.now.Add(time.Second)
		f.beat(1, 2, 3)
		f.play(f.c.Tick(f.now))
	}
	require.Equal(t, []int{6}, f.leaders())
}

func TestSecondOfThreeFallsSilent(t *testing.T) {
	f := newFleet(t, 3).on(1, 2, 3)
	f.fence(3)
	for range f.cfg.Broker.SessionTimeout / TickInterval {
		f.has("leader=1")
		f.now = f.now.Add(TickInterval)
		f.beat(2)
		f.play(f.c.Tick(f.now))
	}
	f.has("leader=2")
}

// Broker 3 left the ISR first, so it may lack records that broker 2 has. A new controller hears from broker 3 first.
func TestAnEligibleReplicaWaitsForTheHeartbeatsOfTheISR(t *testing.T) {
	for name, run := range map[string]func(*fleet){
		"the member of the ISR was only late": func(f *fleet) {
			f.beat(2)
			f.has("leader=2")
		},
		"the member of the ISR is dead": func(f *fleet) {
			f.fence(2)
			f.has("leader=3")
		},
		"the last leader returns": func(f *fleet) {
			f.beat(1)
			f.has("leader=1")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, 3).on(1, 2, 3)
			f.must(setting(minISRKey, "3"))
			f.fence(3)
			f.has("leader=1; isr=[1 2]; elr=[3]")
			f.newController()
			f.beat(3)
			f.fence(1)
			f.has("leader=-1; isr=[2]; elr=[3 1]")
			run(f)
		})
	}
}
