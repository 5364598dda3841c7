package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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
