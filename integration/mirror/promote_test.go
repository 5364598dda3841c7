package mirror

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/broker/mirror"
	"strandline/integration/kit"
	"strandline/internal/chans"
)

var readCommitted = kgo.FetchIsolationLevel(kgo.ReadCommitted())

func (s side) transactional(topic string) *kgo.Client {
	return s.Client(kgo.TransactionalID("shop"), kgo.DefaultProduceTopic(topic),
		kgo.TransactionTimeout(10*kit.ClusterTimeout))
}

func (s side) openTransaction(topic, value string) *kgo.Client {
	client := s.transactional(topic)
	require.NoError(s.t, client.BeginTransaction())
	require.NoError(s.t, client.ProduceSync(s.t.Context(), kgo.StringRecord(value)).FirstErr())
	return client
}

func (s side) requireReadOnly(topic string) {
	s.t.Helper()
	err := s.Client(kgo.DisableIdempotentWrite()).ProduceSync(s.t.Context(), &kgo.Record{Topic: topic}).FirstErr()
	require.ErrorIs(s.t, err, kerr.PolicyViolation)
}

func TestGroupsAndProducersContinueAfterAPromotion(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 3)
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "a", "b", "c")
	source.commit("early", "orders", 2)
	source.commit("late", "orders", 3)
	open := source.openTransaction("orders", "d")
	here.create(source, "")
	here.awaitGroup("early", mirror.GroupEqual)
	copied := here.committed("early", "orders")
	require.Equal(t, []any{int64(2), int32(-1), "of early"}, []any{copied.At, copied.LeaderEpoch, copied.Metadata})

	ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	consumer := here.Client(kgo.ConsumerGroup("early"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	records := consumer.PollRecords(ctx, 1).Records()
	require.Len(t, records, 1)
	require.Equal(t, "c", string(records[0].Value))
	require.NoError(t, consumer.CommitRecords(ctx, records...))
	consumer.Close()
	source.commit("early", "orders", 0)
	here.awaitGroup("early", mirror.GroupMoved)

	here.awaitTopic("orders", mirror.TopicCaughtUp)
	kit.Eventually(t, kit.ClusterTimeout, "an attempt names the transaction", func() bool { // and not its own timeout
		_, stderr := here.exits(1, "mirror promote old --execute --timeout 3s")
		return strings.Contains(stderr, "open transaction")
	})
	here.requireReadOnly("orders")

	require.NoError(t, open.EndTransaction(t.Context(), kgo.TryCommit))
	source.commit("late", "orders", 1)
	p := here.promotion(0, "promote old --execute --timeout 1m")
	require.True(t, p.Done && has(p.Notes, "group-has-moved"), "%+v", p)
	require.Empty(t, here.mirrors())
	require.EqualValues(t, 3, here.committed("early", "orders").At, "a moved group is never rewound")
	require.EqualValues(t, 1, here.committed("late", "orders").At, "a rewind at the source is copied")

	here.Write("orders", 0, "e", "f", "g")
	kit.Transact(t, here.transactional("orders"), kgo.TryCommit, "h")
	require.Equal(t, []string{"a", "b", "c", "d", "e", "f", "g", "h"}, here.Read("orders", 0, 8, readCommitted))
}

func TestTopicsArePromotedOneByOne(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	for _, topic := range []string{"first", "second", "taken"} {
		source.CreateTopic(topic, 1, 1)
		source.Write(topic, 0, "a")
	}
	source.commit("ahead", "second", 50)
	here.CreateTopic("taken", 1, 1)
	here.create(source, "")
	here.awaitCopy(source, "second")
	here.refuses("mirror promote old --topic taken", `has no topic "taken"`)
	p := here.promotion(1, "promote old --execute")
	require.True(t, p.Final && has(p.Obstacles, mirror.CodeNameTaken) && has(p.Obstacles, "group-is-behind"), "%+v", p)
	require.EqualValues(t, 1, here.committed("ahead", "second").At, "mirror M7")

	here.run("mirror promote old --topic first --execute --timeout 1m")
	source.Write("first", 0, "not copied")
	source.Write("second", 0, "b")
	here.awaitCopy(source, "second")
	here.requireReadOnly("second")
	_, stderr, _ := here.Node(1).CLI("c\n", "produce", "second")
	require.Contains(t, stderr, "read-only until `strandline mirror promote`")
	here.Write("first", 0, "b")
	require.Equal(t, []string{"a", "b"}, here.Read("first", 0, 2))

	_, err := here.admin.DeleteTopic(t.Context(), "first")
	require.NoError(t, err)
	here.run("mirror alter old --exclude taken")
	status := here.await("a round has run", func(m mirror.Status) bool { return !m.CheckedAt.IsZero() })
	require.Empty(t, status.Problems)
	require.Len(t, status.Topics, 1, "a promoted topic is never copied again")
	require.Equal(t, []string{"first"}, status.Promoted)
}

func TestFailoverNeedsNoSource(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "a")
	source.openTransaction("orders", "undecided")
	source.commit("shop", "orders", 1)
	here.create(source, "")
	here.awaitTopic("orders", mirror.TopicCaughtUp)
	here.awaitGroup("shop", mirror.GroupEqual)
	source.Node(1).Freeze()
	defer source.KillAll()

	refused := here.promotion(1, "promote old --execute --timeout 5s")
	require.True(t, has(refused.Obstacles, mirror.CodeChecksTimedOut), "%+v", refused)
	plan := here.promotion(0, "failover old")
	require.True(t, !plan.Done && has(plan.Notes, "transaction-is-aborted"), "%+v", plan)
	here.requireReadOnly("orders")
	here.run("mirror failover old --execute")
	require.Empty(t, here.mirrors())
	// Both clusters have given out the same producer ids, with the same sequences.
	here.Write("orders", 0, "b")
	kit.Transact(t, here.transactional("orders"), kgo.TryCommit, "c")
	require.Equal(t, []string{"a", "b", "c"}, here.Read("orders", 0, 3, readCommitted))
	require.EqualValues(t, 1, here.committed("shop", "orders").At)
}

func TestASlowProducerPreventsAPromotion(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	source.CreateTopic("orders", 1, 1)
	here.create(source, "")
	here.awaitTopic("orders", mirror.TopicCaughtUp)
	producer := source.Client()
	go func() {
		// The mirror is caught up most of the time, so only the standstill period can notice this producer.
		for chans.Sleep(t.Context(), mirror.StandstillPeriod/10) {
			producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"})
		}
	}()
	kit.Eventually(t, kit.ClusterTimeout, "an attempt names the producer", func() bool {
		return has(here.promotion(1, "promote old --execute --timeout 4s").Obstacles, "source-is-still-written")
	})
	here.requireReadOnly("orders")
}

func TestSkippedOffsetsOutliveTheBrokers(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	source.CreateTopic("orders", 1, 1)
	source.Write("orders", 0, "a", "b", "c")
	here.create(source, "")
	here.awaitTopic("orders", mirror.TopicCaughtUp)
	require.Zero(t, here.Node(1).Stop())
	source.Write("orders", 0, kit.Numbered("late", 9)...)
	source.run("topic trim orders --before 10 --execute")
	here.Start()
	here.awaitTopic("orders", mirror.TopicCaughtUp)

	require.Zero(t, here.Node(1).Stop())
	here.Start()
	const loss = "orders: the source deleted 7 offsets"
	require.Contains(t, here.run("mirror status old"), loss)
	here.awaitTopic("orders", mirror.TopicCaughtUp)
	plan, _, _ := here.Node(1).CLI("", "mirror", "promote", "old")
	require.Contains(t, plan, loss)
	here.run("mirror delete old")
	require.Contains(t, here.run("mirror status old"), loss)
}
