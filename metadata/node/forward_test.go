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

func TestForwardedOutcomesShowInTheLocalImage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		for i := range 5 {
			began := time.Now()
			create(t, c.a.Node, fmt.Sprint("quick", i))
			require.Less(t, time.Since(began), 20*time.Millisecond, "sooner than Raft's commit timer")
		}
		c.net.Slow(c.boss.name, c.a.name, 40*time.Millisecond)
		create(t, c.a.Node, "slow")
		for i, ask := range []func(name string){
			func(name string) {
				r := submit[request.CreateTopicsResult](t, c.a.Node, newTopic(name, 1))
				require.ErrorIs(t, r.Topics[0].Err, request.ErrTopicExists)
			},
			func(string) { require.NoError(t, c.a.CatchUp(t.Context())) },
		} {
			var name string
			for j := range 100 { // more than Raft sends at once
				name = create(t, c.boss.Node, fmt.Sprintf("t%d-%d", i, j)).Name
			}
			_, seen := c.a.Image().Topic(name)
			require.False(t, seen)
			ask(name)
			_, seen = c.a.Image().Topic(name)
			require.True(t, seen)
		}
	})
}

func TestSubmitWaitsThroughAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		c.boss.host.Kill()
		time.Sleep(5 * time.Millisecond)
		create(t, c.a.Node, "t")
	})
}

func TestOnlyRepeatableRequestsOutliveAFrozenController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		create(t, c.a.Node, "opens-the-connection")
		require.NoError(t, c.a.CatchUp(t.Context()))
		c.boss.host.Freeze()
		began, caughtUp := time.Now(), make(chan error, 1)
		go func() { caughtUp <- c.a.CatchUp(t.Context()) }()
		require.ErrorIs(t, c.a.try(time.Minute, newTopic("t", 1)), request.ErrOutcomeUnknown)
		require.NoError(t, <-caughtUp)
		require.Less(t, time.Since(began), 3*time.Second)
	})
}

func TestCutOffControllerAnswersNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		create(t, c.boss.Node, "t")
		c.net.Cut(c.boss.name, c.a.name)
		c.net.Cut(c.boss.name, c.b.name)
		// Raft has not noticed yet.
		require.ErrorIs(t, c.boss.try(50*time.Millisecond, newTopic("t", 1)), request.ErrNotController)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		require.ErrorIs(t, c.boss.CatchUp(ctx), context.DeadlineExceeded)

		time.AfterFunc(time.Second, c.boss.StopForwarding)
		err := c.boss.try(time.Minute, newTopic("u", 1))
		require.ErrorIs(t, err, request.ErrNotController)
		require.NotErrorIs(t, err, context.DeadlineExceeded)
	})
}

func TestHandOverFailsNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		var clients sync.WaitGroup
		for _, n := range []*beatingNode{c.a, c.b} {
			clients.Go(func() {
				for i := range 30 {
					assert.NoError(t, n.try(100*time.Millisecond, newTopic(fmt.Sprint(n.name, "-", i), 1)))
				}
			})
		}
		time.Sleep(30 * time.Millisecond)
		require.NoError(t, c.boss.Close())
		clients.Wait()
		require.NoError(t, c.a.CatchUp(t.Context()))
		require.Equal(t, 60, c.a.Image().TopicCount())
	})
}
