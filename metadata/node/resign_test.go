package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A controller that no node can dial nominates a successor. A request then reaches it before the third voter has voted.
// If it appended that request, the third voter would have a longer log than the successor, and would refuse its vote.
func TestRequestDuringANominationCostsTheSuccessorNoVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		defer c.net.RepairAll()
		old, successor, third := c.boss, c.a, c.b
		term := old.Raft().Term

		// A retiring node is never nominated. With the slower link, it gets no entry before the successor does.
		third.HandOver(t.Context())
		c.net.Slow(old.name, third.name, 5*time.Millisecond)

		// A voter forgets its leader at the instant at which it starts an election.
		_, nominated := successor.Controller()
		c.net.Drop(successor.name, old.name, 9093)
		c.net.Drop(third.name, old.name, 9093)
		select {
		case <-nominated:
		case <-time.After(defaultSession):
			t.Fatal("the controller has nominated no successor")
		}

		// The request for the vote is held back. So are the old controller's messages to the successor, whose answers would
		// depose it.
		c.net.Cut(successor.name, third.name)
		c.net.CutOneWay(old.name, successor.name)
		created := make(chan error, 1)
		go func() { created <- old.try(defaultSession, newTopic("late", 1)) }()
		time.Sleep(50 * time.Millisecond)

		// Both waits together are shorter than an election timeout, so there is no second election.
		c.net.Repair(successor.name, third.name)
		time.Sleep(50 * time.Millisecond)
		leader, _ := third.Controller()
		require.Equal(t, successor.id, leader, "the successor wins its first election")
		require.Equal(t, term+1, successor.Raft().Term)

		c.net.RepairAll()
		require.NoError(t, <-created)
		_, exists := successor.Image().Topic("late")
		require.True(t, exists, "the request has waited for the successor")
	})
}
