package operating

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func TestAddingPartitionsWarnsOfTheGroupsThatRead(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"offsets.topic.num.partitions": "1"})
	mustRun(t, s, "topic create orders")
	mustRun(t, s, "topic create unread")
	mustRun(t, s, "group reset-offsets billing --topic orders --to latest --execute")
	grow := func(topic string, wantCode int) string {
		_, stderr, code := s.CLI("", "topic", "alter", topic, "--partitions", "2")
		require.Equal(t, wantCode, code, stderr)
		return stderr
	}
	require.Empty(t, grow("unread", 0))
	const remedy = " --topic orders:1 --to earliest --execute"
	require.Regexp(t, "warning: .*billing.*auto.offset.reset=earliest.*"+remedy, grow("orders", 0))
	mustRun(t, s, "group reset-offsets billing"+remedy)
	require.NotContains(t, grow("orders", 1), "auto.offset.reset", "it has two already")
}

// firstPartitionOnly is an assignor that leaves the other partitions without an owner.
type firstPartitionOnly struct{ kgo.GroupBalancer }

func (f firstPartitionOnly) MemberBalancer(
	members []kmsg.JoinGroupResponseMember,
) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	b, err := kgo.NewConsumerBalancer(f, members)
	if err != nil {
		return nil, nil, err
	}
	return b, b.MemberTopics(), nil
}

func (firstPartitionOnly) Balance(b *kgo.ConsumerBalancer, _ map[string]int32) kgo.IntoSyncAssignment {
	plan := b.NewPlan()
	member, _ := b.MemberAt(0)
	plan.AddPartition(member, "orders", 0)
	return plan
}

func TestAlteringATopicNamesOnlyTheEndangeredGroups(t *testing.T) {
	t.Parallel()
	for _, fromStart := range []bool{true, false} {
		s := kit.Start(t, map[string]string{
			"offsets.topic.num.partitions":      "1",
			"group.initial.rebalance.delay.ms":  "0",
			"group.added.partitions.from.start": strconv.FormatBool(fromStart),
		})
		alter := func(args ...string) string {
			_, stderr, code := s.CLI("", append([]string{"topic", "alter", "orders"}, args...)...)
			require.Zero(t, code, stderr)
			return stderr
		}
		describes := func(pattern string) {
			kit.Eventually(t, time.Minute, "group describe shows "+pattern, func() bool {
				stdout, _, _ := s.CLI("", "group", "describe", "billing")
				return regexp.MustCompile(pattern).MatchString(stdout)
			})
		}
		mustRun(t, s, "topic create orders")
		mustRun(t, s, "group reset-offsets slow --topic orders --to latest --execute")
		_, stderr, code := s.CLI("order\n", "produce", "orders")
		require.Zero(t, code, stderr)
		member, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
			kgo.Balancers(firstPartitionOnly{kgo.RangeBalancer()}), kgo.HeartbeatInterval(100*time.Millisecond))
		require.NoError(t, err)
		t.Cleanup(member.Close)
		describes(`state +Stable`)
		require.NotContains(t, mustRun(t, s, "group describe billing"), "no owner")

		if !fromStart {
			require.Regexp(t, "new partitions: billing, slow. Not every broker shows", alter("--partitions", "3"))
			continue
		}
		require.Regexp(t, "new partitions: slow. Only groups that consumers have joined", alter("--partitions", "3"))
		describes(`no owner +orders:1,2;(?s:.*)\norders +2 +0 `)
		require.NotContains(t, alter("--config", "compression.type=gzip", "--config", "retention.ms=30d"), "groups")
		require.Contains(t, alter("--config", "compression.type=zstd"), "These groups read orders: billing, slow.")
		require.Contains(t, alter("--config", "retention.ms=1d"), "These groups lag in orders: slow.")
	}
}
