package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestDrainHandsTheVoteOver(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		d := f.add(4, "process.roles=broker")
		f.up(a, b, c, d)
		require.ErrorContains(t, d.ask(request.Drain{Broker: 1}), "No other node can take the vote of node 1")

		// The controller itself, and at once a voter that is dead.
		e, g := f.add(5), f.add(6)
		f.up(e)
		time.Sleep(3 * time.Second)
		c.crash()
		time.Sleep(3 * time.Second)
		require.NoError(t, d.ask(request.Drain{Broker: 3}))
		require.ErrorContains(t, d.ask(request.Drain{Broker: 1}), "No other node can take the vote of node 1")
		f.up(g)
		time.Sleep(3 * time.Second)
		require.NoError(t, d.ask(request.Drain{Broker: 1}))
		time.Sleep(10 * time.Second)
		synctest.Wait()
		require.Equal(t, "(1) 2 (3) (4) 5 6", d.memberList())
		status, err := d.Submit(t.Context(), request.DescribeMoves{})
		require.NoError(t, err)
		require.Equal(t, []request.DrainStatus{{Broker: 3}, {Broker: 1}}, status.(request.MovesStatus).Drains)

		// Four voters survive no more failures than three.
		require.NoError(t, d.ask(request.Drain{Broker: 1, Cancel: true}))
		require.NoError(t, d.ask(request.AddVoter{Node: 1}))
		require.NoError(t, d.ask(request.Drain{Broker: 6}))
		time.Sleep(10 * time.Second)
		synctest.Wait()
		require.Equal(t, "1 2 (3) (4) 5 (6)", d.memberList())
	})
}

// giveUpBrokerRole registers the machine's broker, and restarts the machine as a controller alone.
func (m *machine) giveUpBrokerRole(id cluster.BrokerID) {
	require.NoError(m.farm.t, m.ask(request.RegisterBroker{
		Broker:        id,
		Incarnation:   m.Incarnation(),
		Features:      image.SupportedFeatures(),
		PreviousEpoch: cluster.NoBrokerEpoch,
		Listeners:     []request.Listener{{Name: "PLAINTEXT", Host: m.name, Port: 9092, Security: "PLAINTEXT"}},
		LogDirs:       []cluster.DirectoryID{cluster.NewDirectoryID()},
	}))
	m.stop()
	m.farm.up(m.set("process.roles=controller", "listeners=CONTROLLER://"+m.name+":9093"))
	time.Sleep(3 * time.Second)
	require.True(m.farm.t, m.Image().IsFormerBroker(id))
}

func TestAFormerBrokerKeepsItsVote(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		d := f.add(4) // could take the vote
		f.up(a, b, c, d)
		require.ErrorContains(t, d.ask(request.Drain{Broker: 1, KeepVote: true}), "roles of node 1")
		a.giveUpBrokerRole(1)
		require.NoError(t, d.ask(request.Drain{Broker: 1, KeepVote: true}))
		status, err := d.Submit(t.Context(), request.DescribeMoves{})
		require.NoError(t, err)
		require.Equal(t, []request.DrainStatus{{Broker: 1}}, status.(request.MovesStatus).Drains)
		require.EqualValues(t, 3, d.Image().Movement().Voters, "keeps a controller of 0.12 from shrinking the quorum")

		a.crash()
		time.Sleep(10 * time.Second)
		require.Equal(t, "1 2 3 (4)", d.memberList(), "a restart does not cost the vote")
		f.up(a)
		require.NoError(t, d.ask(request.UnregisterBroker{Broker: 1}))
		_, registered := d.Image().Node(1)
		require.True(t, registered)
		require.False(t, d.Image().IsFormerBroker(1))
		time.Sleep(10 * time.Second)
		require.Equal(t, "1 2 3 (4)", d.memberList())

		d.giveUpBrokerRole(4)
		require.NoError(t, b.ask(request.UnregisterBroker{Broker: 4}))
		require.Equal(t, "1 2 3 (4)", b.memberList(), "a running observer stays too")
	})
}

func TestADeadFormerBrokerIsRetiredLikeAnyNode(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		a.giveUpBrokerRole(1)
		require.NoError(t, b.ask(request.Drain{Broker: 1, KeepVote: true}))
		a.crash()
		time.Sleep(3 * time.Second)
		require.ErrorContains(t, b.ask(request.Drain{Broker: 1}), "No other node can take the vote of node 1")
		f.up(f.add(4))
		time.Sleep(3 * time.Second)
		require.NoError(t, b.ask(request.Drain{Broker: 1}))
		require.Equal(t, "(1) 2 3 4", b.memberList())
		require.NoError(t, b.ask(request.UnregisterBroker{Broker: 1}))
		require.Equal(t, "2 3 4", b.memberList())
		require.Len(t, b.Image().Nodes(), 3)
		require.Empty(t, b.Image().Movement().Drained)
	})
}
