package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// setRoles registers a node again, as after a restart with other roles.
func (f *fleet) setRoles(id cluster.BrokerID, roles ...string) {
	n, _ := f.img.Node(id)
	n.Roles = roles
	f.must(request.RegisterNode{Node: n})
}

// withDrainedFormerBroker returns a fleet whose node 3 has given up the broker role, and is being drained.
func withDrainedFormerBroker(t *testing.T) *fleet {
	f := newFleet(t, 4)
	f.must(creation("t", 4, 3))
	f.fence(3)
	f.setRoles(3, "controller")
	require.True(t, f.img.IsFormerBroker(3))
	f.must(request.Drain{Broker: 3, KeepVote: true})
	return f
}

func TestAFormerBrokerIsForgottenOnlyAsABroker(t *testing.T) {
	f := withDrainedFormerBroker(t)
	f.finishMoves()
	require.Zero(t, f.hosted()[2])
	require.True(t, f.img.IsFormerBroker(3), "nothing is dropped without a request")

	f.applied = func(cmd command.Command, d *image.Delta) {
		f.store(cmd, d)
		require.Equal(t, d.To.IsFormerBroker(3), d.To.Movement().IsDrained(3), "a drained controller loses its vote")
	}
	f.must(request.UnregisterBroker{Broker: 3})
	_, broker := f.img.Broker(3)
	_, node := f.img.Node(3)
	require.False(t, broker)
	require.True(t, node)
}

func TestTakingTheBrokerRoleAgainCancelsTheDrain(t *testing.T) {
	f := withDrainedFormerBroker(t)
	f.setRoles(4, "broker", "controller")
	require.Equal(t, ids{3}, f.img.Movement().Drained)
	f.setRoles(3, "broker", "controller")
	require.Empty(t, f.img.Movement().Drained)
}
