package topic

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAResizeWaitsForEveryIncompleteCopy(t *testing.T) {
	for obstacle, p := range map[string]partitionAssignment{
		": broker 3 does not run":           {leader: 1, replicas: []int32{1, 3}, isr: []int32{1}},
		": broker 2 is not in sync for t-0": {leader: 1, replicas: []int32{1, 2}, isr: []int32{1, 4}, moving: true},
		": t-0 has no leader":               {leader: -1, replicas: []int32{1, 2}, isr: []int32{1, 2}},
	} {
		p.topic = "t"
		r := replicationChange{
			topicFlags: &topicFlags{replication: 2},
			name:       "t",
			last: clusterLayout{racks: map[int32]string{1: "", 2: ""}, partitions: []*partitionAssignment{
				&p,
				{topic: "t", partition: 1, leader: 1, replicas: []int32{1, 2}, isr: []int32{2, 1}},
				{topic: "other", leader: -1, replicas: []int32{1, 3}},
			}},
		}
		require.Equal(t, []*partitionAssignment{&p}, r.pendingPartitions())
		require.Equal(t, obstacle, r.pendingReason(r.pendingPartitions()))
	}
}

func TestAResizeFailsIfAnotherClientUndoesIt(t *testing.T) {
	r := replicationChange{topicFlags: &topicFlags{replication: 2}, name: "t"}
	require.ErrorContains(t, r.checkOutcome(), "there is no topic t")
	r.last.partitions = []*partitionAssignment{{topic: "t", leader: 1, replicas: []int32{1}, isr: []int32{1}}}
	require.NoError(t, r.checkOutcome())
	require.ErrorContains(t, r.failed.Err(), "left it with 1 replica")
}

func TestOnlyLaggingReplicasMakeProgress(t *testing.T) {
	p := &partitionAssignment{topic: "t", leader: 1, replicas: []int32{1, 2, 3}, isr: []int32{1}}
	c := newCopyProgress([]*partitionAssignment{p}, time.Unix(0, 0))
	for i, poll := range []struct {
		what     string
		isr      []int32
		sizes    map[int32]int64
		progress bool
	}{
		{"a copy grows", []int32{1}, map[int32]int64{1: 90, 2: 10}, true},
		{"the leader grows", []int32{1}, map[int32]int64{1: 99, 2: 10}, false},
		{"a broker does not answer", []int32{1}, map[int32]int64{1: 99}, false},
		{"it answers again", []int32{1}, map[int32]int64{1: 99, 2: 10}, false},
		{"a copy is complete", []int32{1, 2}, nil, true},
		{"it leaves the ISR", []int32{1}, nil, false},
		{"it returns", []int32{1, 2}, nil, false},
	} {
		sizes, now := map[replicaName]int64{}, time.Unix(int64(i+1), 0)
		for id, size := range poll.sizes {
			sizes[replicaName{partitionName{"t", 0}, id}] = size
		}
		p.isr = poll.isr
		c.observe([]*partitionAssignment{p}, sizes, now)
		require.Equal(t, poll.progress, c.advanced.Equal(now), poll.what)
	}
}
