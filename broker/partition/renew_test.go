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
