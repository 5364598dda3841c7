package node_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/peer"
	"strandline/metadata/node"
	"strandline/metadata/request"
)

func anHourAhead(cfg *node.Config) { cfg.Now = func() time.Time { return time.Now().Add(time.Hour) } }

func TestMisfitsLeaveTheClusterAlone(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		d := f.add(4)
		f.up(a, b, c, d)
		before := a.Raft()
		for id, original := range map[int]*machine{1: a, 2: b, 4: d} {
			for _, settings := range [][]string{
				nil, {"controller.quorum.voters=", "controller.quorum.bootstrap.servers=m3:9093"},
			} {
				twin := f.add(id, settings...)
				refused[*node.ConfigError](twin, "already in use by the node that runs at "+original.name)
				require.Empty(t, twin.properties())
				twin.fs = original.fs.Kill()
				refused[*node.ConfigError](twin, "already in use")
			}
		}
		m := f.add(5)
		refused[*node.ConfigError](m.set("controller.quorum.voters=1@m1:9093,5@"+m.name+":9093"), "the voters disagree")
		m = f.add(5, "listener.security.protocol.map=OTHER:PLAINTEXT")
		refused[*node.ConfigError](m.set("listeners=OTHER://"+m.name+":1,CONTROLLER://:9093"),
			"listener PLAINTEXT, which node 5 does not have")
		m = f.add(5)
		m.change = anHourAhead
		refused[*node.ConfigError](m, "1h0m0s apart")
		m = f.add(5)
		f.runAlone(m)
		refused[*node.DirError](m, "two clusters cannot merge")

		m = f.add(5, "advertised.listeners=CONTROLLER://elsewhere:9093").spawn()
		time.Sleep(3 * time.Second)
		synctest.Wait()
		require.Contains(t, m.Waiting(), "cannot reach node 5 at elsewhere:9093")

		reply, err := peer.Call[struct{ Refusal string }](t.Context(), m.mesh, peer.Endpoint{Node: 1, Address: "m1:9093"},
			"quorum.join",
			map[string]any{
				"stage": "applying",
				"card":  map[string]any{"node": request.Node{ID: 5, Version: "v1", MaxLevel: 1}},
			})
		require.NoError(t, err)
		require.Contains(t, reply.Refusal, "upgrade every node to 0.17 first")

		after := a.Raft()
		require.Equal(t, [2]uint64{before.Term, before.LastIndex}, [2]uint64{after.Term, after.LastIndex})

		d.stop()
		d.change = anHourAhead
		f.up(d)
		require.Contains(t, d.log.String(), "synchronise the machines' clocks", "a member only warns")
	})
}

func TestMisfitAmongNewVoters(t *testing.T) {
	for _, voters := range []string{"1@m1:9093,3@m3:9093", threeVoters + ",4@m4:9093"} {
		onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
			a.spawn()
			b.spawn()
			refused[*node.ConfigError](c.set("controller.quorum.voters="+voters), "the voters disagree")
			refused[*node.ConfigError](c.set("controller.quorum.voters="+threeVoters, "node.id=2"), "already in use")
			c.set("node.id=3", "listeners=PLAINTEXT://:9092,CONTROLLER://:9094").spawn()
			time.Sleep(5 * time.Second)
			synctest.Wait()
			require.Contains(t, c.log.String(), "cannot reach itself at m3:9093")
			c.stop()
			require.Empty(t, a.properties())
			f.up(a, b, c.set("listeners=PLAINTEXT://:9092,CONTROLLER://:9093"))
		})
	}
}

func TestOnlyOneOfTwoLowestVotersFounds(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		twin := f.add(1, "controller.quorum.voters=1@m4:9093,2@m2:9093,3@m3:9093").spawn()
		b.spawn()
		c.spawn()
		time.Sleep(5 * time.Second)
		synctest.Wait()
		f.up(a, b, c)
		require.ErrorContains(t, twin.outcome(), "already in use")
		require.Empty(t, twin.properties())
	})
}

func TestNodeOfAnotherCluster(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		f.up(a, b, c)
		c.crash()
		foreign := c.fs
		for _, m := range f.machines {
			m.wipe()
		}
		f.runAlone(a)
		f.runAlone(b)
		f.up(a)
		refused[*node.DirError](b, "two clusters cannot merge")
		b.wipe()
		b.logsID = ""
		f.up(b, c)
		c.crash()
		c.fs = foreign
		refused[*node.DirError](c, "belongs to another cluster")
		require.Equal(t, "1 2 3", a.memberList())
	})
}
