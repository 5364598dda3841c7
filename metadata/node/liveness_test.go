package node_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestTimeToFence(t *testing.T) {
	const soon = 200 * time.Millisecond
	for name, fault := range map[string]struct {
		strike      func(*testing.T, trio, *beatingNode)
		least, most time.Duration
	}{
		"killed": {func(_ *testing.T, _ trio, n *beatingNode) { n.host.Kill() }, 100 * time.Millisecond, soon},
		"restarted at once": {func(t *testing.T, c trio, n *beatingNode) {
			n.host.Kill()
			openBeating(t, c.net, n.id)
		}, 0, soon},
		"killed behind a proxy": {func(t *testing.T, c trio, n *beatingNode) {
			n.host.Kill()
			l, err := c.net.Host(n.name).Listen(":9093")
			require.NoError(t, err)
			t.Cleanup(func() { _ = l.Close() })
			go func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					_ = conn.Close()
				}
			}()
		}, 100 * time.Millisecond, soon},
		"frozen": {
			func(_ *testing.T, _ trio, n *beatingNode) { n.host.Freeze() }, defaultSession - 300*time.Millisecond,
			defaultSession + soon,
		},
		"reset and then silent": {func(_ *testing.T, c trio, n *beatingNode) {
			n.host.Freeze()
			for _, other := range []*beatingNode{c.boss, c.a, c.b} {
				c.net.Reset(n.name, other.name)
			}
		}, defaultSession - 300*time.Millisecond, defaultSession + soon},
	} {
		for _, role := range []string{"controller", "follower"} {
			t.Run(role+" "+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := startTrio(t)
					victim := c.b
					if role == "controller" {
						victim = c.boss
					}
					fault.strike(t, c, victim)
					took := c.a.timeToFence(victim)
					t.Log(took)
					require.GreaterOrEqual(t, took, fault.least)
					require.LessOrEqual(t, took, fault.most)
					require.False(t, c.a.fences(c.a))
				})
			})
		}
	}
}

func TestEarlyElectionOverStaleConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		// The first controller becomes a follower, and keeps its pooled connections.
		c.boss.host.Freeze()
		time.Sleep(3 * time.Second)
		c.boss.host.Thaw()
		time.Sleep(time.Second)
		victim, survivor := c.a, c.b
		if id, _ := c.a.Controller(); id == c.b.id {
			victim, survivor = c.b, c.a
		}
		c.net.Reset(c.boss.name, survivor.name)
		time.Sleep(time.Second)
		victim.host.Kill()
		require.Less(t, survivor.timeToFence(victim), 200*time.Millisecond)
	})
}

func TestAwaitFailover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		submit[request.CreateTopicsResult](t, c.a.Node, request.CreateTopics{Topics: []request.NewTopic{{
			Name:        "t",
			Partitions:  -1,
			Replication: -1,
			Assignment:  [][]cluster.BrokerID{{c.boss.id, c.b.id, c.a.id}},
		}}})
		expect := func(leader *beatingNode, within time.Duration) {
			began := time.Now()
			c.a.AwaitFailover(t.Context())
			require.LessOrEqual(t, time.Since(began), within)
			topic, _ := c.a.Image().Topic("t")
			require.Equal(t, leader.id, topic.Partitions[0].Leader)
		}
		expect(c.boss, 2*time.Millisecond)
		c.b.host.Freeze()
		expect(c.boss, 75*time.Millisecond)
		expect(c.boss, 2*time.Millisecond)
		c.b.host.Thaw()
		c.net.Reset(c.a.name, c.boss.name)
		expect(c.boss, 50*time.Millisecond)
		time.Sleep(time.Second)
		c.boss.host.Kill()
		expect(c.b, 200*time.Millisecond)
		c.b.host.Kill() // no quorum is left
		expect(c.b, 1100*time.Millisecond)
		time.Sleep(100 * time.Millisecond)
		expect(c.b, 0)
	})
}

func TestBrokenConnectionsAreNoEvidence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		before := c.a.Image().Index()
		for range 20 {
			c.net.Reset(c.boss.name, c.a.name)
			time.Sleep(70 * time.Millisecond)
		}
		require.NoError(t, c.a.CatchUp(t.Context()))
		require.Equal(t, before, c.a.Image().Index(), "no fencing and no election")
	})
}

func TestReturningControllerFencesNoBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		c.boss.host.Freeze()
		time.Sleep(3 * defaultSession)
		c.boss.host.Thaw()
		for range 1000 {
			time.Sleep(time.Millisecond)
			require.False(t, c.a.fences(c.a) || c.a.fences(c.b))
		}
		require.False(t, c.a.fences(c.boss))
	})
}

func TestLastNodeKnowsThatTheOthersAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startTrio(t)
		vouching, down, heard := c.a.witnesses(t)
		require.True(t, heard)
		require.Empty(t, vouching)
		require.Empty(t, down)

		c.boss.host.Kill()
		c.b.host.Kill()
		killed := time.Now()
		c.a.AwaitQuorumLoss(t.Context())
		require.Less(t, time.Since(killed), time.Second)
		_, down, heard = c.a.witnesses(t)
		require.False(t, heard)
		for _, id := range []cluster.BrokerID{c.boss.id, c.b.id} {
			require.WithinDuration(t, killed, down[id], 10*time.Millisecond)
		}
	})
}

// witnesses returns the last report of LeaseWitnesses.
func (n *beatingNode) witnesses(
	t *testing.T,
) (vouching []cluster.BrokerID, down map[cluster.BrokerID]time.Time, heard bool) {
	n.LeaseWitnesses(t.Context(), time.Second, func(v []cluster.BrokerID, d map[cluster.BrokerID]time.Time, h bool) {
		vouching, down, heard = v, d, h
	})
	return vouching, down, heard
}

func TestAFrozenNodeDelaysNoOtherWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const downAfter = 500 * time.Millisecond
		c := startTrio(t)
		c.b.host.Freeze()
		defer c.b.host.Thaw()
		until := func(bossDown bool) time.Duration {
			began := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			c.a.LeaseWitnesses(ctx, downAfter, func(_ []cluster.BrokerID, down map[cluster.BrokerID]time.Time, heard bool) {
				if _, isDown := down[c.boss.id]; isDown == bossDown && heard != bossDown {
					cancel()
				}
			})
			return time.Since(began)
		}
		require.Less(t, until(false), 50*time.Millisecond)
		c.boss.host.Kill()
		require.Equal(t, downAfter, until(true))
	})
}

func TestALongerQuorumTimeoutOutlastsPauses(t *testing.T) {
	onFarm(t, func(t *testing.T, f *farm, a, b, c *machine) {
		for _, m := range f.machines {
			m.set("controller.quorum.fetch.timeout.ms=4000")
		}
		f.up(a, b, c)
		_, changed := a.Controller()
		f.net.Cut(a.name, b.name)
		f.net.Cut(a.name, c.name)
		f.net.Cut(b.name, c.name)
		began := time.Now()
		<-changed
		require.WithinRange(t, time.Now(), began.Add(3*time.Second), began.Add(12*time.Second))
		f.net.RepairAll()
	})
}
