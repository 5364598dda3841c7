package partition

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/load"
	"strandline/internal/cluster"
)

func TestMovesAndCatchingUpAreNoLoad(t *testing.T) {
	f, tracker := newFixture(t, testSettings()), load.NewTracker()
	f.p.traffic.Load.Start(tracker)
	measured := func() load.Average { return tracker.Average(&f.p.traffic.Load, time.Hour) }
	self := f.p.cfg.Self
	l := Leadership{Leader: self, LeaderEpoch: 1, Replicas: []cluster.BrokerID{self, 7, 8, 9}}
	l.ISR, l.Adding = l.Replicas[:3], l.Replicas[2:3]
	require.NoError(t, become(t.Context(), f.p, l))
	_, err := f.try(f.batch(50), 1)
	require.NoError(t, err)
	require.Positive(t, measured().Rates[load.Written])
	for _, follower := range []cluster.BrokerID{9, 8, 7} {
		require.Zero(t, measured().Rates[load.Replicated])
		req := consumer(0)
		req.Replica = follower
		result, err := f.p.Read(req)
		require.NoError(t, err)
		result.Release()
	}
	require.Positive(t, measured().Rates[load.Replicated])

	l.Leader, l.LeaderEpoch = 7, 2
	require.NoError(t, become(t.Context(), f.p, l))
	f.p.Traffic().CountRead(1000, Remote, false)
	require.Zero(t, measured().Total(), "the leader's figures are gone, and remote reads do not count")
}
