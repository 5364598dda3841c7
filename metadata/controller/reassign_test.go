package controller

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestReassign(t *testing.T) {
	f := newFleet(t, 5).on(1)
	require.ErrorIs(t, f.ask(move()), request.ErrNoReassignment)
	require.ErrorIs(t, f.ask(move(1, 1)), request.ErrInvalidAssignment)
	require.ErrorIs(t, f.ask(move(9)), request.ErrInvalidAssignment)
	require.ErrorIs(t, f.ask(request.Reassign{Partitions: move(1, 2).Partitions, KeepReplication: true}),
		request.ErrInvalidReplicas)

	// Growth changes neither the leader epoch nor, until it is complete, the minimum.
	f.must(move(2, 1, 3))
	f.inSync(1, 2)
	f.has("adding=[2 3]; min=1")
	f.inSync(1, 2, 3)
	f.has("leader=1; replicas=[2 1 3]; adding=[]; min=2")
	require.Zero(t, f.part().LeaderEpoch)

	// A replaced target keeps the origin.
	f.must(move(4, 2, 3))
	f.must(move(5, 2, 3))
	f.has("replicas=[5 2 3 1]; adding=[5]; removing=[1]")
	f.must(move())
	f.has("leader=1; replicas=[2 3 1]; adding=[]; removing=[]")

	// The next controller completes it, once it has heard from a new leader.
	f.must(move(4, 2, 3))
	f.newController()
	f.inSync(1, 2, 3, 4)
	f.has("leader=1; removing=[1]")
	f.beat(4, 1, 2, 3, 5)
	f.has("leader=4; replicas=[4 2 3]; isr=[2 3 4]")

	// A replica that is in sync is not dropped for one that is not.
	f.inSync(4, 2)
	f.must(move(4, 3))
	f.has("removing=[2]")
	f.inSync(4, 2, 3)
	f.has("replicas=[4 3]; min=1")

	// Only an added replica has the records.
	f.must(move(1, 2))
	f.inSync(4, 1)
	f.fence(4)
	require.ErrorIs(t, f.ask(move()), request.ErrInvalidAssignment)
	f.must(move(5))
	f.has("leader=1; removing=[1 3 4]")
	f.inSync(1, 5)
	f.has("leader=5; replicas=[5]")
}

func TestInternalTopicGrows(t *testing.T) {
	const name = "__consumer_offsets"
	f := newFleet(t, 1)
	f.must(creation(name, 12, 1))
	for id := cluster.BrokerID(2); id <= 4; id++ {
		f.join(id)
		for n, p := range f.topic(name).Partitions {
			require.GreaterOrEqual(t, len(p.ISR), int(p.MinISR), "commits go on")
			f.must(f.proposal(cluster.TopicPartition{Topic: f.topic(name).ID, Partition: int32(n)}, p.Replicas))
		}
	}
	for _, p := range f.topic(name).Partitions {
		require.Len(t, p.Replicas, 3)
		require.EqualValues(t, 2, p.MinISR)
	}
	require.Equal(t, []int{4, 4, 4}, f.leaders())
}

func TestCreationWaitsForBrokers(t *testing.T) {
	f := newFleet(t, 0)
	f.cfg.Broker.Voters = []config.Voter{{ID: 1}, {ID: 2}, {ID: 3}}
	f.newController()
	f.join(1)
	f.join(2)
	require.ErrorIs(t, f.ask(creation("t", 1, -1)), request.ErrBrokersPending)
	require.ErrorIs(t, f.ask(creation("t", -1, -1, ids{1, 3})), request.ErrBrokersPending)
	require.ErrorIs(t, f.ask(creation("t", 1, 4)), request.ErrInvalidReplicas)
	f.must(creation("pair", 1, 2))
	f.join(3)
	f.must(request.Heartbeat{Broker: 3, Epoch: f.epoch(3), WantShutdown: true})
	f.must(creation("t", 1, -1))
	require.Len(t, f.part().Replicas, 3)
	require.Len(t, f.part().ISR, 2)
	f.has("min=2")

	// The brokers' files count, not the controller's.
	f.machine(3).Defaults = map[string]string{minISRKey: "3", "num.partitions": "5"}
	f.boot(3)
	f.has("min=3")
	f.must(creation("five", -1, -1))
	require.Len(t, f.topic("five").Partitions, 5)
}

func TestPlacementOfSmallTopics(t *testing.T) {
	f := newFleet(t, 0)
	for id := range cluster.BrokerID(6) {
		f.machine(id).Rack = fmt.Sprint(id % 3)
		f.join(id)
	}
	replicas := map[cluster.BrokerID]int{}
	for n := range 60 {
		f.must(creation(fmt.Sprint(n), 1, 3))
		var racks ids
		for _, id := range f.topic(fmt.Sprint(n)).Partitions[0].Replicas {
			racks = append(racks, id%3)
			replicas[id]++
		}
		require.ElementsMatch(t, ids{0, 1, 2}, racks)
	}
	require.Equal(t, []int{10, 10, 10, 10, 10, 10}, f.leaders())
	for _, count := range replicas {
		require.InDelta(t, 30, count, 1)
	}
}

func TestAClusterStaysOneAndKeepsItsLevel(t *testing.T) {
	f := newFleet(t, 1).on(1)
	require.ErrorIs(t, f.ask(request.RegisterNode{Node: request.Node{ID: 2, MaxLevel: 1}}),
		request.ErrUnsupportedFeatureLevel)
	require.False(t, f.img.Clustered())
	f.join(2)
	f.has("leader=1; min=1")
	lower := request.FeatureUpdate{Name: image.VersionFeature, Level: 1, Type: request.FeatureUnsafeDowngrade}
	require.ErrorIs(t, f.ask(request.UpdateFeatures{Updates: []request.FeatureUpdate{lower}}),
		request.ErrInvalidFeatureUpdate)
	f.join(3)
	f.fence(2)
	f.must(request.UnregisterBroker{Broker: 2})
	f.newController()
	require.Len(t, f.img.Nodes(), 1)
	require.True(t, f.img.Clustered())
}

func TestTheRateOfAReassignmentEndsWithIt(t *testing.T) {
	f := newFleet(t, 3).on(1)
	for name, end := range map[string]func(){
		"cancelled": func() { f.must(move()) },
		"complete":  func() { f.inSync(1, 2) },
		"replaced":  func() { f.must(move(1)) },
	} {
		f.must(move(1))
		f.must(setting(config.ReassignmentRateKey, "1000"))
		f.must(move(1, 2))
		require.EqualValues(t, 1000, config.ReassignmentRate(f.topic("t").Configs), name)
		end()
		require.NotContains(t, f.topic("t").Configs, config.ReassignmentRateKey, name)
	}
}

// kafka-reassign-partitions --verify deletes the throttles, whether or not they are set.
func TestThrottlesCanBeDeleted(t *testing.T) {
	f := newFleet(t, 2).on(1)
	remove := func(kind request.ConfigResourceKind, name, key string) {
		ops := []request.ConfigOp{{Key: key, Op: request.ConfigDelete}}
		f.must(request.AlterConfigs{Resources: []request.AlterConfig{{Kind: kind, Name: name, Ops: ops}}})
	}
	for _, side := range []string{"leader", "follower"} {
		remove(request.TopicResource, "t", side+".replication.throttled.replicas")
		remove(request.BrokerResource, "2", side+".replication.throttled.rate")
	}
	remove(request.BrokerResource, "2", "replica.alter.log.dirs.io.max.bytes.per.second")
}

func TestEachInternalTopicGrowsToItsOwnFactor(t *testing.T) {
	f := newFleet(t, 1)
	f.must(creation("__consumer_offsets", 1, 1))
	f.must(creation(cluster.TransactionsTopic, 1, 1))
	b := config.Broker{Static: map[string]string{"transaction.state.log.replication.factor": "4"}}
	for id := cluster.BrokerID(2); id <= 5; id++ {
		f.machine(id).Defaults = b.SharedDefaults()
		f.join(id)
	}
	require.Len(t, f.topic("__consumer_offsets").Partitions[0].Replicas, 3)
	require.Len(t, f.topic(cluster.TransactionsTopic).Partitions[0].Replicas, 4)
}
