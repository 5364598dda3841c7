package cost

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const jobsTopic = "jobs"

func (c *comparison) commitSynced(b *testing.B) {
	c.commitEachRecord(b, "one consumer's commits, only Strandline syncs (2 ms)", 1)
}

func (c *comparison) commitUnsynced(b *testing.B) {
	c.commitEachRecord(b, "one consumer's commits, neither side syncs", math.MaxInt64)
}

// commitOnFastDisks replaces only Strandline's cluster. Kafka's does not sync, and is warm already.
func (c *comparison) commitOnFastDisks(b *testing.B) {
	slow := c.ours
	defer func() { c.ours = slow }()
	fast := *slowSyncSetup
	fast.syncTime = localSync
	c.ours = fast.startStrandline(b)
	c.commitEachRecord(b, "one consumer's commits, only Strandline syncs (0.2 ms)", 1)
}

// commitEachRecord gives Strandline's offsets topic this flush.messages. Kafka keeps its default, and never syncs.
func (c *comparison) commitEachRecord(b *testing.B, name string, flushMessages int64) {
	warm := c.kafka.topics[jobsTopic] // these loads are all the same for Kafka
	steps := map[*side]step{}
	for _, s := range c.sides() {
		s.fillJobs(b)
		steps[s] = s.committer(b)
	}
	require.NoError(b, steps[c.ours].repeat(b.Context(), &turn{})) // creates the offsets topic
	c.ours.setFlushMessages(b, "__consumer_offsets", flushMessages)
	c.compare(b, workload{
		name:         name,
		warm:         warm,
		writesLittle: true,
		topic:        jobsTopic,
		step:         3 * time.Second,
		round:        2 * time.Second,
		warmUpMax:    180 * time.Second,
		run:          func(t *turn) error { return steps[t.side].repeat(b.Context(), t) },
		units:        []string{unitEachSecond},
	})
}

func (s *side) setFlushMessages(b *testing.B, topic string, messages int64) {
	config := fmt.Sprint("flush.messages=", messages)
	_, stderr, code := kit.Run(kit.Binary(b), "topic", "alter", topic, "--config", config, "-b", s.nodes[0].addr)
	require.Zero(b, code, stderr)
}

// fillJobs writes millions of records, which is more than a consumer commits in all its turns.
func (s *side) fillJobs(b *testing.B) {
	s.ensureTopic(b, jobsTopic, 1, nil)
	producer := rawProducer{
		topic:       jobsTopic,
		batch:       randomBatch(10_000, 10),
		connections: 1,
		lasting:     time.Minute,
		bytesMax:    64 * mib,
	}
	_, _, err := producer.run(s.leaders(b, jobsTopic))
	require.NoError(b, err)
}

// step is one operation of a client that waits for each.
type step func(context.Context) error

// repeat takes steps until the turn is over, and at least one.
func (s step) repeat(ctx context.Context, t *turn) error {
	ctx, cancel := context.WithTimeout(ctx, t.lasting+kit.ClusterTimeout)
	defer cancel()
	for began := time.Now(); t.took <= t.lasting; t.took = time.Since(began) {
		if err := s(ctx); err != nil {
			return err
		}
		t.operations++
	}
	return nil
}

// committer reads a record, and commits its offset.
func (s *side) committer(b *testing.B) step {
	consumer := s.client(b, kgo.ConsumeTopics(jobsTopic), kgo.ConsumerGroup("committer"), kgo.DisableAutoCommit())
	return func(ctx context.Context) error {
		fetches := consumer.PollRecords(ctx, 1)
		if err := fetches.Err(); err != nil {
			return err
		}
		return consumer.CommitRecords(ctx, fetches.Records()...)
	}
}
