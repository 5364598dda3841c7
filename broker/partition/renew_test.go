package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestANewEpochOfABucketTopicsLeaderKeepsItsAcks(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		c.state.Bucket = true
		ack := c.write(a, 1)
		c.fetch(2, b)
		c.wait(testLag + 1)
		a.CheckISR(time.Now(), testLag)
		require.NoError(t, c.decide(c.takeProposal()))
		c.tell(a)
		require.EqualValues(t, 1, a.Role().LeaderEpoch)
		require.True(t, answered(ack), "the remaining follower need not fetch again")
		require.NoError(t, ack.Err())

		c.tellAll()
		ack = c.write(a, 1)
		c.settle()
		require.NoError(t, ack.Err())
		require.EqualValues(t, 2, a.Role().LeaderEpoch)
		require.Equal(t, c.content(a, 0), c.content(z, 0))
		epoch, _ := z.EpochAt(1)
		require.EqualValues(t, 1, epoch)
		require.EqualValues(t, 1, c.counters.Shrinks.Load())
		require.EqualValues(t, 1, c.counters.Expands.Load())

		ack = c.write(a, 1)
		c.state.Bucket = false
		c.elect(a.id, c.state.ISR...)
		c.settle()
		require.NoError(t, ack.Err(), "the switch to write.path=direct")
	})
}

func TestALeaderThatMissedAnEpochFailsItsAcks(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
		c.state.Bucket = true
		ack := c.write(a, 1)
		for _, leader := range []cluster.BrokerID{b.id, a.id} {
			c.elect(leader, c.state.ISR...)
		}
		c.tell(a)
		require.ErrorIs(t, ack.Err(), ErrNotLeader)
	})
}

func TestALeaderThatSkipsItsOwnEpochsKeepsItsAcks(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
		ack := c.write(a, 1)
		c.state.Bucket = true
		c.elect(a.id, c.state.ISR...)
		c.setISR(a.id, b.id)
		c.state.Bucket = false // the leader never sees write.path=bucket
		c.tell(a)
		require.EqualValues(t, 2, a.Role().LeaderEpoch)
		require.False(t, answered(ack))
		c.settle()
		require.NoError(t, ack.Err())
		require.Equal(t, c.content(a, 0), c.content(b, 0))
	})
}

func TestConsumersSeeAnEpochEndOnlyAtAChangeOfLeader(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, _ *member) {
		c.state.Bucket = true
		c.write(a, 1)
		for range 3 {
			c.settle()
			c.elect(b.id, c.state.ISR...)
			c.tellAll()
			c.write(b, 1)
		}
		var exact, consumers []cluster.Offset
		for epoch := range cluster.LeaderEpoch(5) {
			want, end, err := b.EpochEnd(3, epoch)
			require.NoError(t, err)
			found, consumerEnd, err := b.ConsumerEpochEnd(3, epoch)
			require.NoError(t, err)
			require.Equal(t, want, found)
			exact, consumers = append(exact, end), append(consumers, consumerEnd)
		}
		require.Equal(t, []cluster.Offset{1, 2, 3, 4, cluster.NoOffset}, exact)
		require.Equal(t, []cluster.Offset{1, 4, 4, 4, cluster.NoOffset}, consumers)
		_, _, err := b.ConsumerEpochEnd(2, 1)
		require.ErrorIs(t, err, ErrFencedLeaderEpoch)
	})
}
