package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/longestlog"
	"strandline/metadata/request"
)

func TestUncleanElectionAndUnfinishedCopies(t *testing.T) {
	// Broker 1 leads, broker 2 is an original replica that is down, and brokers 3 and 4 have begun their copies.
	for name, run := range map[string]func(*fleet){
		"waits for the last leader": func(f *fleet) {
			f.fence(1)
			f.newController()
			f.beat(3, 4)
			f.has("leader=-1")
			f.boot(1)
			f.tickFor(longestlog.WaitMax, 1, 3, 4) // the comparison of logs waits for broker 2
			f.has("leader=1")
		},
		"takes a stale original": func(f *fleet) {
			f.fence(1)
			f.boot(2)
			f.has("leader=2")
		},
		"takes no replaced disk": func(f *fleet) {
			f.fence(1)
			f.wipe(2)
			f.boot(2)
			f.has("leader=-1")
		},
		"takes no original that has lost its folder": func(f *fleet) {
			f.fence(1)
			f.machine(2).Missing = []cluster.TopicPartition{f.tp()}
			f.boot(2)
			f.has("leader=-1")
		},
		"takes the copy once every original's disk is replaced": func(f *fleet) {
			f.fence(1)
			f.wipe(1)
			f.boot(1)
			f.has("leader=-1")
			f.wipe(2)
			f.boot(2)
			f.has("leader=3")
		},
		"waits for an added replica that has led": func(f *fleet) {
			f.inSync(1, 3)
			f.fence(1, 3)
			f.wipe(1)
			f.boot(1)
			f.wipe(2)
			f.boot(2)
			f.has("leader=-1")
			f.boot(3)
			f.answerWithEqualLogs()
			f.has("leader=3")
		},
		"leaves the copy to an operator's unclean election": func(f *fleet) {
			f.fence(1)
			f.must(election(request.ElectUnclean))
			f.has("leader=3")
		},
		"leaves the copy to an election by name": func(f *fleet) {
			f.fence(1)
			r := election(request.ElectNamed)
			r.Partitions[0] = request.Election{
				Topic:       "t",
				Leader:      4,
				LeaderEpoch: f.part().LeaderEpoch,
				BrokerEpoch: f.epoch(4),
			}
			f.must(r)
			f.has("leader=4")
		},
	} {
		for kind, target := range map[string]ids{"move": {3, 4}, "more replicas": {3, 4, 1, 2}} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				f := newFleet(t, 4).on(1, 2)
				f.must(setting(uncleanElectionConfigKey, "true"))
				f.fence(2)
				f.must(move(target...))
				run(f)
			})
		}
	}
}

func TestCancellationKeepsAPartitionWritable(t *testing.T) {
	for name, remedy := range map[string]func(*fleet){
		"wait": func(f *fleet) {
			f.boot(2)
			f.inSync(1, 2, 4)
			f.must(move())
			f.has("isr=[1 2]; min=2; adding=[]")
		},
		"reassign": func(f *fleet) {
			f.must(move(1, 4))
			f.has("replicas=[1 4]; isr=[1 4]; adding=[]")
		},
		"none is needed if the partition is not writable": func(f *fleet) {
			f.fence(4)
			f.must(move())
		},
	} {
		for _, unclean := range []string{"false", "true"} {
			t.Run(name+"/"+unclean, func(t *testing.T) {
				f := newFleet(t, 5).on(1, 2, 3)
				f.must(setting(uncleanElectionConfigKey, unclean))
				f.must(move(1, 4, 5))
				f.inSync(1, 2, 3, 4)
				f.fence(2, 3)
				err := f.ask(move())
				require.ErrorIs(t, err, request.ErrInvalidAssignment)
				require.ErrorContains(t, err, "reassign it to the in-sync brokers 1,4")
				f.has("isr=[1 4]; adding=[4 5]")
				remedy(f)
			})
		}
	}
}

func TestCancellationWithAnUncleanElectionNeedsARunningOriginal(t *testing.T) {
	f := newFleet(t, 3).on(1)
	f.must(setting(uncleanElectionConfigKey, "true"))
	f.must(move(2, 3))
	f.inSync(1, 2)
	f.fence(1)
	require.ErrorIs(t, f.ask(move()), request.ErrInvalidAssignment)
	f.boot(1)
	f.must(move())
	f.has("leader=1; replicas=[1]")
}
