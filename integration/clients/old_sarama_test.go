package clients

import (
	"context"
	"testing"
	"time"

	shopify "github.com/Shopify/sarama"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// shopifyMember marks records as consumed until it has reached an offset.
type shopifyMember struct {
	end  int64
	read []int64
}

func (*shopifyMember) Setup(shopify.ConsumerGroupSession) error   { return nil }
func (*shopifyMember) Cleanup(shopify.ConsumerGroupSession) error { return nil }

func (m *shopifyMember) ConsumeClaim(session shopify.ConsumerGroupSession, claim shopify.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		m.read = append(m.read, message.Offset)
		session.MarkMessage(message, "")
		if message.Offset == m.end-1 {
			break // ends the session, which commits
		}
	}
	return nil
}

// consumeWithShopify runs one member of the group "shippers" up to an offset, and returns the offsets that it has read.
func consumeWithShopify(t *testing.T, addr string, version shopify.KafkaVersion, end int64) []int64 {
	config := shopify.NewConfig()
	config.Version = version
	config.Consumer.Offsets.Initial = shopify.OffsetOldest
	config.Metadata.Retry.Max = 100 // a restarted coordinator loads its groups first
	group, err := shopify.NewConsumerGroup([]string{addr}, "shippers", config)
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	member := &shopifyMember{end: end}
	for len(member.read) == 0 && ctx.Err() == nil {
		err = group.Consume(ctx, []string{"logs"}, member)
	}
	require.NoError(t, err)
	require.NoError(t, group.Close())
	return member.read
}

// Before 1.41, sarama commits with OffsetCommit 1, whatever the broker advertises and whatever version it is set to.
func TestShopifySaramaResumesAtItsCommittedOffsets(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "log.retention.ms": "-1"})
	newest := newFranz(t, s.Addr)
	require.NoError(t, newest.create("logs", 1))
	require.NoError(t, newest.produce("logs", "none", false, oldPlan()))
	require.Equal(t, []int64{0, 1, 2, 3}, consumeWithShopify(t, s.Addr, shopify.DefaultVersion, 4))

	s.Restart(true)
	require.Equal(t, []int64{4, 5, 6}, consumeWithShopify(t, s.Addr, shopify.V2_8_0_0, 7))
	stdout, stderr, code := s.CLI("", "group", "describe", "shippers")
	require.Zero(t, code, stderr)
	require.Regexp(t, `(?m)^logs +0 +7 +10 `, stdout)
	require.NotContains(t, s.Log(), "reason=unsupported")
}
