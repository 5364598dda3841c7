package partition

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// attachedReplica returns a replica of a followed topic with two replicas, whose catalog has the offsets [10, 20).
func attachedReplica(t *testing.T, leader cluster.BrokerID) *fixture {
	settings := testSettings()
	settings.Tiered, settings.Attach = true, config.AttachFollowed
	f := newFixture(t, settings)
	f.adopt(10, 20)
	both := []cluster.BrokerID{self, self + 1}
	finish, err := f.p.BeginRole(Leadership{Leader: leader, LeaderEpoch: 1000, Replicas: both, ISR: both, MinISR: 2})
	require.NoError(t, err)
	require.Nil(t, finish, "no object is read")
	return f
}

// setCatalog changes the catalog, and does not tell the replica yet.
func (f *fixture) setCatalog(start, end cluster.Offset) {
	f.remote.mu.Lock()
	defer f.remote.mu.Unlock()
	f.remote.known = true
	f.remote.start = start
	f.remote.end, f.remote.floor = end, end
}

func (f *fixture) adopt(start, end cluster.Offset) {
	f.setCatalog(start, end)
	f.p.RemoteAdvanced()
}

func TestAnAttachedLeaderServesTheCatalogAndWritesNothing(t *testing.T) {
	f := attachedReplica(t, self)
	require.Equal(t, readBounds{10, 20, 20, 20}, f.p.bounds(), "it waits for no follower")
	waiter := NewWaiter()
	f.p.AddWaiter(waiter)
	f.adopt(25, 40)
	require.Len(t, waiter.C, 1)
	require.Equal(t, readBounds{25, 40, 40, 40}, f.p.bounds())
	result, err := f.p.Read(consumer(39))
	require.NoError(t, err)
	require.True(t, result.Remote)
	_, err = f.p.Read(consumer(24))
	require.ErrorIs(t, err, ErrOffsetOutOfRange)

	f.setCatalog(25, 50)
	_, err = f.p.Read(consumer(45))
	require.NoError(t, err, "an offset that the catalog has is in range before the replica is told")

	for _, epoch := range []cluster.LeaderEpoch{0, 7, 1000} {
		found, end, err := f.p.ConsumerEpochEnd(1000, epoch)
		require.NoError(t, err)
		require.Equal(t, Divergence{epoch, 50}, Divergence{found, end})
	}
	_, err = f.try(f.batch(1), 1)
	require.ErrorIs(t, err, ErrAttachedTopic)
	_, err = f.p.DeleteRecords(t.Context(), 30)
	require.ErrorIs(t, err, ErrAttachedTopic)
	require.Zero(t, f.config.Log.EndOffset())
	require.Zero(t, f.p.Checkpoints())
}

func TestAnAttachedReplicasOffsetsNeverFall(t *testing.T) {
	f := attachedReplica(t, self)
	seen := make(chan readBounds)
	go func() {
		last := f.p.bounds()
		for last.end < 5000 {
			b := f.p.bounds()
			if b.start > b.stable || b.stable > b.highWatermark || b.highWatermark > b.end || b.stable < last.stable {
				break
			}
			last = b
		}
		seen <- last
	}()
	for end := cluster.Offset(30); end <= 5000; end += 10 {
		f.adopt(end-5, end) // each start passes the last end
	}
	require.EqualValues(t, 5000, (<-seen).end)
	f.adopt(0, 0) // the topic is deleted
	require.Equal(t, readBounds{4995, 5000, 5000, 5000}, f.p.bounds())
}

func TestEveryFetchOfAnAttachedFollowerIsCaughtUp(t *testing.T) {
	f := attachedReplica(t, self)
	for _, offset := range []cluster.Offset{0, 15, 99} {
		req := consumer(offset)
		req.Replica = self + 1
		result, err := f.p.Read(req)
		require.NoError(t, err)
		require.EqualValues(t, 20, result.HighWatermark)
		require.Zero(t, result.Bytes)
	}
	f.adopt(10, 30)
	require.True(t, f.p.mu.sync.followers[0].caughtUp(f.p.leaderOffsetsLocked(f.p.role.Load())))
}

func TestAnAttachedFollowerServesUpToItsLeader(t *testing.T) {
	f := attachedReplica(t, self+1)
	require.False(t, f.p.ShouldRestartFromTier())
	require.EqualValues(t, 10, f.p.HighWatermark())
	require.NoError(t, f.p.AppendFetched(Fetched{LeaderEpoch: 1000, HighWatermark: 30}))
	require.EqualValues(t, 20, f.p.HighWatermark(), "its own catalog is behind")
	f.adopt(10, 40)
	require.Equal(t, readBounds{10, 30, 30, 40}, f.p.bounds(), "its own catalog is ahead")
}
