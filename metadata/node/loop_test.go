package node_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

const slowSync = 100 * time.Millisecond

// TestHeartbeatsOvertakeQueuedChanges keeps more changes waiting than the controller takes. With slow followers they
// fill the controller's limit. With a slow controller they fill Raft's queue.
func TestHeartbeatsOvertakeQueuedChanges(t *testing.T) {
	t.Run("slow followers", func(t *testing.T) { heartbeatsUnderLoad(t, 0) })
	t.Run("slow voters", func(t *testing.T) { heartbeatsUnderLoad(t, slowSync) })
}

func heartbeatsUnderLoad(t *testing.T, controllerSync time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		nodes := []*beatingNode{c.boss, c.a, c.b}
		var clients sync.WaitGroup
		defer clients.Wait()
		load, stop := context.WithCancel(t.Context())
		defer stop()
		c.setSyncTimes(controllerSync, slowSync)
		for n, changes := range map[*beatingNode]int{c.boss: 3000, c.a: 100, c.b: 100} {
			own, _ := n.Image().Broker(n.id)
			for range changes {
				clients.Go(func() {
					for load.Err() == nil {
						_, _ = n.Submit(load, request.AllocateProducerIDs{Broker: n.id, Epoch: own.Epoch})
					}
				})
			}
		}

		idBefore := c.boss.Image().NextProducerID()
		for range 2 {
			for _, n := range nodes {
				own, _ := n.Image().Broker(n.id)
				heartbeat := request.Heartbeat{Broker: n.id, Epoch: own.Epoch, CaughtUpTo: n.Image().Index()}
				require.NoError(t, n.try(20*slowSync, heartbeat), "node %d", n.id)
				require.False(t, c.boss.fences(n))
			}
		}
		require.Greater(t, c.boss.Image().NextProducerID(), idBefore, "heartbeats do not starve the changes")
	})
}

func (tr trio) setSyncTimes(controller, followers time.Duration) {
	tr.boss.syncTime.Store(int64(controller))
	tr.a.syncTime.Store(int64(followers))
	tr.b.syncTime.Store(int64(followers))
}

func TestCloseDoesNotWaitForFollowersWithHungDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hang = 30 * time.Second
		c := startTrio(t)
		c.setSyncTimes(0, hang)
		defer time.Sleep(hang)
		defer c.setSyncTimes(0, 0)
		own, _ := c.boss.Image().Broker(c.boss.id)
		require.Error(t, c.boss.try(slowSync, request.AllocateProducerIDs{Broker: c.boss.id, Epoch: own.Epoch}))
		began := time.Now()
		require.NoError(t, c.boss.Close())
		require.Less(t, time.Since(began), 6*time.Second)
	})
}

func TestChangesShareSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		c.setSyncTimes(slowSync, slowSync)
		for _, n := range []*beatingNode{c.boss, c.a} {
			var clients sync.WaitGroup
			for i := range 100 {
				clients.Go(func() {
					name := fmt.Sprint(n.name, "-", i)
					assert.NoError(t, n.try(25*slowSync, newTopic(name, 1)))
					_, exists := n.Image().Topic(name)
					assert.True(t, exists, name)
				})
			}
			clients.Wait()
		}
	})
}

// TestQueuedChangesOutliveTheirTerm deposes a controller while changes wait for its disk. Their blocks of producer ids
// are computed from a stale image, and the next controller hands out the same ones.
func TestQueuedChangesOutliveTheirTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		var blocks sync.Map
		var clients sync.WaitGroup
		allocate := func(n *beatingNode) {
			own, _ := n.Image().Broker(n.id)
			for range 100 {
				clients.Go(func() {
					block, err := n.Submit(t.Context(), request.AllocateProducerIDs{Broker: n.id, Epoch: own.Epoch})
					assert.NoError(t, err)
					_, repeated := blocks.LoadOrStore(block, true)
					assert.False(t, repeated, "%v is handed out twice", block)
				})
			}
		}
		before := c.boss.Image().ControllerEpoch()
		c.setSyncTimes(3*time.Second, 0)
		allocate(c.boss)
		synctest.Wait()
		c.setSyncTimes(0, 0)
		require.NoError(t, c.boss.TriggerElectionOn(c.a.id))
		time.Sleep(2 * time.Second)
		require.Greater(t, c.a.Image().ControllerEpoch(), before)
		allocate(c.a)
		clients.Wait()
	})
}
