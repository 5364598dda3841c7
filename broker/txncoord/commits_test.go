package txncoord

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAwaitCommitsWaitsForTheMarkersOfDecidedCommits(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.begin("open")
		require.NoError(t, k.AwaitCommits(t.Context()))

		release := k.holdMarkers()
		k.commit("x", k.begin("x"))
		awaited := k.waiting(func() error { return k.AwaitCommits(t.Context()) })
		began := time.Now()
		release()
		require.NoError(t, <-awaited)
		require.LessOrEqual(t, time.Since(began), time.Second)

		defer k.holdMarkers()()
		k.commit("stuck", k.begin("stuck"))
		began = time.Now()
		require.NoError(t, k.AwaitCommits(t.Context()))
		require.InDelta(t, markersWaitMax, time.Since(began), float64(time.Second))
	})
}
