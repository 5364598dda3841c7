package cost

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

const failoverTopic, failoverRounds = "failover", 3

// failover has no warm-up of its own. It moves no bytes, and Kafka's time is its session timeout.
func (c *comparison) failover(b *testing.B) {
	for _, s := range c.sides() {
		s.deleteTopics(b) // a killed broker would check their logs when it starts
		s.ensureTopic(b, failoverTopic, 1, map[string]any{"min.insync.replicas": 2})
	}
	c.failLeaders(b, "failover after a broker falls silent", syscall.SIGSTOP, func(n node) {
		require.NoError(b, syscall.Kill(n.Pid(), syscall.SIGCONT))
	})
	c.failLeaders(b, "failover after a crash", syscall.SIGKILL, func(n node) {
		n.Kill() // waits for the end of the process
		n.Spawn()
	})
}

// failLeaders measures the time from a signal to the leader until another broker acknowledges
// a write. It asks the other brokers directly, so no client's back-off or timeout counts.
func (c *comparison) failLeaders(b *testing.B, name string, signal syscall.Signal, revive func(node)) {
	results := map[*side]figures{c.ours: {}, c.kafka: {}}
	for _, s := range c.inTurns(failoverRounds) {
		c.settle(b)
		syscall.Sync()
		at := s.awaitWrite(b, s.nodes)
		leader := s.nodes[at]
		others := slices.Delete(slices.Clone(s.nodes), at, at+1)
		began := time.Now()
		require.NoError(b, syscall.Kill(leader.Pid(), signal))
		s.awaitWrite(b, others)
		took := time.Since(began).Seconds()
		results[s].note(unitSeconds, took)
		c.logf("%s, %s: %.2f s", name, s.name, took)
		revive(leader)
		s.leaders(b, failoverTopic) // waits until it is in sync again
	}
	c.addRows(name, results, []string{unitSeconds})
}

// awaitWrite tries each broker until one acknowledges a record, and returns that broker's index.
func (s *side) awaitWrite(b *testing.B, brokers []node) (index int) {
	req := kit.Produce(8, failoverTopic, 0, randomBatch(1, 100))
	kit.Eventually(b, kit.ClusterTimeout, s.name+" acknowledges a write", func() bool {
		index = slices.IndexFunc(brokers, func(n node) bool {
			conn, err := dialRaw(n.addr, 0)
			require.NoError(b, err)
			defer conn.Close()
			resp, err := conn.call(req)
			return err == nil && resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
		return index >= 0
	})
	return index
}
