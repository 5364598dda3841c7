package budget

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func isGranted(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestTwoStuckClassesLeaveRoom(t *testing.T) {
	b := New(100, 0)
	for _, class := range []Class{FullDisk, Huge} {
		require.True(t, isGranted(b.Ask(new(Lease), class, 1000)), "a request above the budget runs")
		require.False(t, isGranted(b.Ask(new(Lease), class, 1)), "and runs alone")
	}
	require.True(t, isGranted(b.Ask(new(Lease), Ordinary, 20)))
	require.False(t, b.Delays(Ordinary))
	require.False(t, isGranted(b.Ask(new(Lease), Bucket, 1)))
	require.True(t, b.Delays(Ordinary))
}

func TestOldestAndNewestTakeTurns(t *testing.T) {
	b := New(100, 0)
	leases := make([]Lease, 5)
	var granted []<-chan struct{}
	for i := range leases {
		granted = append(granted, b.Ask(&leases[i], Huge, 40))
	}
	for _, i := range []int{0, 1, 4, 2, 3} {
		require.True(t, isGranted(granted[i]), i)
		b.Release(&leases[i])
	}
}

func TestEveryWaiterIsServedWithinTheLimit(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 0))
		limit := 1 + rng.Int64N(500)
		b := New(limit, rng.Int64N(limit))
		leases, asked := make([]Lease, 30), map[int]<-chan struct{}{}
		for range 300 {
			i, class, bytes := rng.IntN(len(leases)), Class(rng.IntN(int(classCount))), 1+rng.IntN(100)
			asked[i] = b.Ask(&leases[i], class, bytes)
			require.LessOrEqual(t, b.Used(), limit)
		}
		for range leases {
			for i, granted := range asked {
				if isGranted(granted) {
					b.Release(&leases[i])
					delete(asked, i)
				}
			}
		}
		require.Empty(t, asked)
		require.Zero(t, b.Used())
	}
}

func TestMemoryForSlowSendersGoesToTwoClasses(t *testing.T) {
	for class, share := range map[Class]int{Ordinary: 120, Huge: 120, Bucket: 40, FullDisk: 40} {
		b := New(300, 200)
		for range 300 {
			b.Ask(new(Lease), class, 1)
		}
		require.EqualValues(t, share, b.Used())
	}
}
