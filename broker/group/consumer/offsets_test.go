package consumer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
)

func TestNoOffsetExpiresWhileAnAssignmentIsPending(t *testing.T) {
	w := newWorld()
	w.set("a", 1, nil)
	w.set("b", 1, nil)
	g, env, now := New("g"), Env{Config: DefaultConfig(), Topics: w}, time.UnixMilli(1_000_000)
	epoch := group.JoinEpoch
	beat := func(after time.Duration, regex string) {
		now = now.Add(after)
		r := g.Heartbeat(now, env, group.ConsumerHeartbeatRequest{
			MemberID:        "m",
			MemberEpoch:     epoch,
			SubscribedRegex: &regex,
			Owned:           []group.TopicPartitions{},
		}).Replies[0]
		require.NoError(t, r.Err)
		epoch = r.ConsumerHeartbeat.MemberEpoch
	}
	require.True(t, g.OffsetsMayExpire())
	beat(0, "a")
	require.Equal(t, group.Assigning, g.State())
	require.False(t, g.OffsetsMayExpire())
	beat(time.Second, "a")
	require.True(t, g.OffsetsMayExpire())

	// The new expression is matched only after regexRefreshIntervalMin. Until then the group seems to read nothing.
	beat(time.Second, "a|b")
	require.Equal(t, group.Stable, g.State())
	require.False(t, g.Subscribed("a"))
	require.False(t, g.OffsetsMayExpire())
	beat(regexRefreshIntervalMin, "a|b")
	beat(time.Second, "a|b")
	require.True(t, g.OffsetsMayExpire())
}
