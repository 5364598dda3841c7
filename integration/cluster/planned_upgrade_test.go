package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// The nodes of TestPlannedMovesBesideRelease014.
const (
	soleVoter    = 1
	oldBroker    = 2
	newBroker    = 3
	absentBroker = 4 // it is down, and so keeps a reassignment open
)

// TestPlannedMovesBesideRelease014 moves an old and a new leader under an old and a new controller. Release 0.14 knows
// no handover, so only a new leader under a new controller is exact without idempotence.
func TestPlannedMovesBesideRelease014(t *testing.T) {
	// The build comes before t.Parallel, so that the compiler does not starve the clusters of other tests.
	previous, _ := kit.EarlierBuild(t, kit.ReleaseWithoutHandovers)
	t.Parallel()
	for name, controller := range map[string]string{"old controller": previous, "new controller": ""} {
		t.Run(name, func(t *testing.T) {
			c := kit.NewCluster(t, 1, map[string]string{"auto.leader.rebalance.enable": "false"})
			c.Node(soleVoter).Build = controller
			c.Add(nil).Build = previous
			c.Add(nil)
			c.Add(nil)
			c.Start()
			m := mixedReleases{&maintained{Cluster: c, t: t}}
			m.stop(absentBroker)
			m.moveLeadership(oldBroker, newBroker, false)
			m.moveLeadership(newBroker, oldBroker, controller == "")
		})
	}
}

// mixedReleases sends all of an operator's requests to the old broker, which forwards them.
type mixedReleases struct{ *maintained }

// moveLeadership takes a partition from a leader in three ways.
func (m mixedReleases) moveLeadership(leader, successor int32, exact bool) {
	topic := fmt.Sprint("led-by-", leader)
	placed{m.Cluster, m.t}.create(topic, map[string]string{"min.insync.replicas": "1"}, leader, successor)
	producers := []producerKind{{topic: topic, idempotent: true}}
	if exact {
		producers = append(producers, producerKind{topic: topic}, producerKind{topic: topic, leaderAck: true})
	}
	m.underWrites(topic+": a preferred election", producers, func() { m.elect(topic, successor, leader) })

	m.elect(topic, leader, successor)
	m.underWrites(topic+": a stop", producers, func() {
		m.stop(leader)
		require.Equal(m.t, successor, m.Leader(topic, 0))
		m.startAgain(leader)
	})

	m.reassign(topic, successor, soleVoter)
	m.await(topic, "the reassignment is complete", func(at placement) bool { return len(at.Replicas) == 2 })
	m.elect(topic, leader, absentBroker)
	m.underWrites(topic+": a cancellation", producers, func() {
		m.reassign(topic)
		at := m.knownToOldBroker(topic)
		require.ElementsMatch(m.t, []int32{successor, soleVoter}, at.Replicas)
		require.Contains(m.t, at.Replicas, at.Leader)
	})
}

func (m mixedReleases) call(req kmsg.Request) kmsg.Response {
	conn := kit.Dial(m.t, m.Node(oldBroker).Addr)
	defer conn.Close()
	return conn.Call(req)
}

func (m mixedReleases) knownToOldBroker(topic string) placement {
	return kit.PartitionsOf(m.call(&kmsg.MetadataRequest{Version: 12}).(*kmsg.MetadataResponse), topic)[0]
}

func (m mixedReleases) await(topic, what string, ok func(placement) bool) {
	m.Await(what, func(resp *kmsg.MetadataResponse) bool { return ok(kit.PartitionsOf(resp, topic)[0]) })
}

// reassign cancels the reassignment if it gets no replicas.
func (m mixedReleases) reassign(topic string, replicas ...int32) {
	resp := m.call(&kmsg.AlterPartitionAssignmentsRequest{
		TimeoutMillis: 30_000,
		Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}}},
		},
	}).(*kmsg.AlterPartitionAssignmentsResponse)
	require.NoError(m.t, kerr.ErrorForCode(resp.ErrorCode))
	require.NoError(m.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// elect reassigns the partition, and has the first replica lead. The answer must not come before the move.
func (m mixedReleases) elect(topic string, replicas ...int32) {
	m.reassign(topic, replicas...)
	m.await(
		topic,
		"the first replica is in sync",
		func(at placement) bool { return slices.Contains(at.ISR, replicas[0]) },
	)
	kit.Eventually(m.t, kit.ClusterTimeout, "the first replica is elected", func() bool {
		resp := m.call(&kmsg.ElectLeadersRequest{
			Version:       2,
			TimeoutMillis: 30_000,
			Topics:        []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: []int32{0}}},
		}).(*kmsg.ElectLeadersResponse)
		return resp.ErrorCode == 0 && isElected(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
	})
	require.Equal(m.t, replicas[0], m.knownToOldBroker(topic).Leader)
}
