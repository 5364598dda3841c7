package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestASilentFollowerLeavesTheISROfAnIdleBucketTopic(t *testing.T) {
	for _, lagMax := range []time.Duration{time.Millisecond, time.Second, 30 * time.Second} {
		settings := testSettings()
		settings.Bucket = true
		withTrio(t, settings, func(t *testing.T, c *trio, a, b, z *member) {
			pause := max(lagMax/10, 10*time.Millisecond)
			// idle checks the ISR for as long as a session may leave an idle partition unread.
			idle := func() {
				for end := time.Now().Add(FollowerReadEvery + lagMax/4); time.Now().Before(end); c.wait(pause) {
					a.CheckISR(time.Now(), lagMax)
				}
			}
			for range 10 {
				c.fetch(1, b, z)
				idle()
			}
			c.wait(time.Hour)
			a.CheckISR(time.Now(), lagMax)
			require.Empty(t, c.proposals, "idle time and a pause of the leader are no silence")

			c.fetch(1, b, z)
			stopped := time.Now()
			for len(c.proposals) == 0 {
				require.Less(t, time.Since(stopped), 2*lagMax+3*FollowerReadEvery)
				c.fetch(1, b)
				idle()
			}
			require.Greater(t, time.Since(stopped), lagMax)
			require.NoError(t, c.decide(c.takeProposal()))
			require.Equal(t, []cluster.BrokerID{a.id, b.id}, c.state.ISR)

			c.tellAll()
			c.fetch(1, b)
			idle()
			require.Empty(t, c.proposals, "only a fetch brings the follower back")
			c.settle()
			require.Len(t, c.state.ISR, 3)
		})
	}
}
