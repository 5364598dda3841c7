package group

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestStartOffsets(t *testing.T) {
	growth := Growth{Topic: "t", TopicID: cluster.TopicID{1}, First: 2, End: 4}
	stamp := time.UnixMilli(900)
	at := func(p int32, ms int64) StoredOffset {
		return StoredOffset{
			PartitionName:   PartitionName{Topic: "t", Partition: p},
			CommittedOffset: CommittedOffset{CommitTime: time.UnixMilli(ms), TopicID: growth.TopicID, LeaderEpoch: -1},
		}
	}
	ofDeletedTopic := at(2, 500)
	ofDeletedTopic.TopicID = cluster.TopicID{2}
	expiring := func(o StoredOffset) StoredOffset {
		o.ExpireTime = time.UnixMilli(700)
		return o
	}
	type offsets = []StoredOffset
	for _, c := range []struct {
		name         string
		subscribed   bool
		stored, want offsets
	}{
		{"no reader", false, nil, nil},
		{"a subscriber", true, nil, offsets{at(2, 900), at(3, 900)}},
		{"a commit in an added partition", true, offsets{at(2, 100)}, offsets{at(3, 900)}},
		{"a stopped group", false, offsets{at(0, 200), at(1, 100)}, offsets{at(2, 200), at(3, 200)}},
		{"its own retention", false, offsets{expiring(at(2, 100))}, offsets{expiring(at(3, 100))}},
		{"a reader of a deleted topic", false, offsets{ofDeletedTopic}, nil},
		{"a reader of both topics", false, offsets{at(0, 100), ofDeletedTopic}, offsets{at(2, 100), at(3, 100)}},
	} {
		for i := range c.want {
			c.want[i].FromGrowth = true
		}
		require.Equal(t, c.want, slices.Collect(growth.StartOffsets(stamp, c.subscribed, c.stored)), c.name)
	}
}

func TestWhichPartitionsAGrowthAdds(t *testing.T) {
	growth := Growth{Topic: "t", First: 2, End: 4}
	for p, want := range []bool{false, false, true, true, false} {
		require.Equal(t, want, growth.Adds(PartitionName{Topic: "t", Partition: int32(p)}), p)
	}
	require.False(t, growth.Adds(PartitionName{Topic: "u", Partition: 2}))
}

func TestAStartOffsetExpiresOnlyInAGroupWithoutCommits(t *testing.T) {
	given := time.UnixMilli(900)
	expired := func(o CommittedOffset, age time.Duration, hasCommits bool) bool {
		stored, err := ParseOffset(StoredOffset{CommittedOffset: o}.Record("g").Value)
		require.NoError(t, err)
		return StartOffsetExpired(given.Add(age), stored, func() bool { return hasCommits })
	}
	start := CommittedOffset{CommitTime: given, NextEpoch: 1, FromGrowth: true}
	require.True(t, expired(start, 6*time.Minute, false))
	require.False(t, expired(start, 6*time.Minute-time.Millisecond, false))
	require.False(t, expired(start, time.Hour, true))
	require.False(t, expired(CommittedOffset{CommitTime: given, TopicID: cluster.TopicID{1}}, time.Hour, false),
		"a reset to 0, as release 0.8 stored it")
}
