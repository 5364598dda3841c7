package cost

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

// copyReplica adds a second replica to each partition. The clock runs until they are in the ISR, and on the disk.
func (c *comparison) copyReplica(b *testing.B) {
	const topic, partitions = "copied", 4
	producer := smallBatchProducer(topic, partitions)
	producer.bytesMax = scaled(1e9)
	for _, s := range c.sides() {
		s.ensureTopic(b, topic, partitions, nil)
		s.reassign(b, topic, partitions, 1)
		_, _, err := producer.run(s.leaders(b, topic))
		require.NoError(b, err)
	}
	c.compare(b, workload{
		name:      "a new replica's copy",
		topic:     topic,
		refills:   true,
		warmUpMax: 60 * time.Second,
		before:    func(t *turn) { t.reassign(b, topic, partitions, 1) },
		run: func(t *turn) error {
			began := time.Now()
			t.reassign(b, topic, partitions, 1, 2)
			unix.Sync()
			t.took = time.Since(began)
			t.bytes = producer.bytesMax
			return nil
		},
		units: []string{unitRate, unitCPU},
	})
}

// reassign puts every partition on the brokers, and waits until exactly those are in its ISR.
func (s *side) reassign(b *testing.B, topic string, partitions int32, brokers ...int32) {
	admin := s.admin(b)
	defer admin.Close()
	var req kadm.AlterPartitionAssignmentsReq
	for p := range partitions {
		req.Assign(topic, p, brokers)
	}
	results, err := admin.AlterPartitionAssignments(b.Context(), req)
	require.NoError(b, err)
	require.NoError(b, results.Error())
	kit.Eventually(b, 3*time.Minute, s.name+" has moved "+topic, func() bool {
		known := partitionsKnownTo(s.nodes[0], topic)
		return len(known) > 0 && !slices.ContainsFunc(known, func(p kmsg.MetadataResponseTopicPartition) bool {
			return !slices.Equal(p.Replicas, brokers) || len(p.ISR) != len(brokers)
		})
	})
}

// startAfterKill measures the time from a new process until every partition takes a write. A JVM that starts is never
// warm, so there is no warm-up.
func (c *comparison) startAfterKill(b *testing.B) {
	const topic, rounds = "many", 3
	const name = "start after a kill, 2,000 partitions"
	partitions := int32(scaled(2000))
	results := map[*side]figures{}
	for _, s := range c.sides() {
		results[s] = figures{}
		s.ensureTopic(b, topic, partitions, nil)
		s.awaitWritesToAll(b, topic, partitions)
	}
	for _, s := range c.inTurns(rounds) {
		unix.Sync()
		c.settle(b)
		s.nodes[0].Kill()
		began := time.Now()
		s.nodes[0].Spawn()
		s.awaitWritesToAll(b, topic, partitions)
		took := time.Since(began).Seconds()
		results[s].note(unitSeconds, took)
		c.logf("%s, %s: %.2f s", name, s.name, took)
	}
	c.addRows(name, results, []string{unitSeconds})
}

// awaitWritesToAll repeats a write to each partition of a lone broker until that is acknowledged.
func (s *side) awaitWritesToAll(b *testing.B, topic string, partitions int32) {
	batch := randomBatch(10, 100)
	req := kit.Produce(8, topic, 0, batch)
	waiting := &req.Topics[0].Partitions
	for p := range partitions - 1 {
		*waiting = append(*waiting, kmsg.ProduceRequestTopicPartition{Partition: p + 1, Records: batch})
	}
	kit.Eventually(b, 5*time.Minute, s.name+" takes writes to all of "+topic, func() bool {
		conn, err := dialRaw(s.nodes[0].addr, time.Minute)
		if err != nil {
			return false
		}
		defer conn.Close()
		resp, err := conn.call(req)
		if err != nil {
			return false
		}
		written := map[int32]bool{}
		for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
			written[p.Partition] = p.ErrorCode == 0
		}
		*waiting = slices.DeleteFunc(
			*waiting,
			func(p kmsg.ProduceRequestTopicPartition) bool { return written[p.Partition] },
		)
		return len(*waiting) == 0
	})
}
