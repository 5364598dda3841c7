package node_test

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

// TestHeartbeatsOvertakeQueuedChanges keeps 300 changes waiting for a controller with slow syncs. A heartbeat that waited
// for its turn would take 30 s, and every broker's lease would lapse.
func TestHeartbeatsOvertakeQueuedChanges(t *testing.T) {
	const (
		syncTime       = 100 * time.Millisecond
		changesPerNode = 100
	)
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		nodes := []*beatingNode{c.boss, c.a, c.b}
		var clients sync.WaitGroup
		defer clients.Wait()
		load, stop := context.WithCancel(t.Context())
		defer stop()
		for _, n := range nodes {
			n.syncTime.Store(int64(syncTime))
			own, _ := n.Image().Broker(n.id)
			for range changesPerNode {
				clients.Go(func() {
					for load.Err() == nil {
						_, _ = n.Submit(load, request.AllocateProducerIDs{Broker: n.id, Epoch: own.Epoch})
					}
				})
			}
		}

		idBefore := c.boss.Image().NextProducerID()
		for range 10 {
			for _, n := range nodes {
				own, _ := n.Image().Broker(n.id)
				heartbeat := request.Heartbeat{Broker: n.id, Epoch: own.Epoch, CaughtUpTo: n.Image().Index()}
				require.NoError(t, n.try(defaultSession/2, heartbeat), "node %d", n.id)
				require.False(t, c.boss.fences(n))
			}
		}
		require.Greater(t, c.boss.Image().NextProducerID(), idBefore, "heartbeats do not starve the changes")
	})
}
