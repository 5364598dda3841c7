package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/integration/kit"
	"strandline/internal/cluster"
	"strandline/internal/peer"
)

// untilReplaced returns how long it takes until the next node accepts acks=all for a victim's topic.
func (h *halfBroken) untilReplaced(victim int32) time.Duration {
	began := time.Now()
	for soleErrorCode(h.call(victim%3+1, produceOfValue(fmt.Sprint("t", victim), -1, "v"))) != 0 &&
		time.Since(began) < time.Minute {
		time.Sleep(50 * time.Millisecond)
	}
	h.t.Logf("replaced after %v", time.Since(began))
	return time.Since(began)
}

func (h *halfBroken) requireDeposed(id int32) {
	require.Equal(h.t, kerr.NotLeaderForPartition.Code,
		soleErrorCode(h.call(id, produceOfValue(fmt.Sprint("t", id), 1, "stale"))))
	require.ErrorIs(h.t, h.fetchCode(id, fmt.Sprint("t", id), 0), kerr.NotLeaderForPartition)
}

// requireNoneWasFenced relies on the leader epoch of an unreplicated partition, which rises when its broker is fenced.
func (h *halfBroken) requireNoneWasFenced() {
	synctest.Wait()
	require.Contains(h.t, h.shape(2), "leaders [1 2 3], 9 in sync")
	for topic := range h.nodes[1].Image().Topics() {
		require.Zero(h.t, topic.Partitions[0].LeaderEpoch, topic.Name)
	}
}

func TestSilentBrokerIsReplaced(t *testing.T) {
	for victim, role := range map[int32]string{1: "controller", 2: "other"} {
		withHalfBroken(t, "frozen "+role, func(t *testing.T, c *halfBroken) {
			c.net.Host(hostOf(victim)).Freeze()
			defer c.net.Host(hostOf(victim)).Thaw()
			require.Less(t, c.untilReplaced(victim), 5*time.Second)
		})
		withHalfBroken(t, "cut off "+role, func(t *testing.T, c *halfBroken) {
			around(victim, c.net.Cut)
			require.Less(t, c.untilReplaced(victim), 5*time.Second)
			c.requireDeposed(victim)
		})
		withHalfBroken(t, "cut off while commits hang, "+role, func(t *testing.T, c *halfBroken) {
			c.delaySyncs("/metadata", hang, 1)
			time.Sleep(5 * time.Second)
			c.requireWritable(victim, fmt.Sprint("t", victim))
			c.repair()
			around(victim, c.net.Cut)
			require.Less(t, c.untilReplaced(victim), 5*time.Second)
			c.requireDeposed(victim)
		})
	}
}

// A configured broker registers and holds its lease as one of release 0.5 does.
func TestSilentBrokerGetsAConfiguredSession(t *testing.T) {
	for name, settings := range map[string][]map[string]string{
		"its session":         {{"broker.session.timeout.ms": "9000"}},
		"another's heartbeat": {2: {"broker.heartbeat.interval.ms": "2000"}},
	} {
		withHalfBroken(t, name, func(t *testing.T, c *halfBroken) {
			around(1, c.net.Cut)
			require.InDelta(t, 9, c.untilReplaced(1).Seconds(), 1)
			c.requireDeposed(1)
		}, settings...)
	}
}

func TestPausesThatMoveNothing(t *testing.T) {
	withHalfBroken(t, "", func(_ *testing.T, c *halfBroken) {
		pause := func(lasts time.Duration, ids ...int32) {
			for _, id := range ids {
				c.net.Host(hostOf(id)).Freeze()
			}
			time.Sleep(lasts)
			for _, id := range ids {
				c.net.Host(hostOf(id)).Thaw()
				time.Sleep(100 * time.Millisecond)
			}
			time.Sleep(5 * time.Second)
			c.requireNoneWasFenced()
		}
		for id := range int32(3) {
			pause(time.Second, id+1)
		}
		pause(5*time.Second, 1, 2, 3)
		pause(20*time.Second, 3, 2, 1)
	})
}

// Heartbeats wait for the metadata log, but the contact that keeps a lease does not.
func TestSlowCommitsAreNoSilence(t *testing.T) {
	withHalfBroken(t, "", func(t *testing.T, c *halfBroken) {
		require.Zero(t, c.longestPause(func() { c.delaySyncs("/metadata", 700*time.Millisecond, 1, 2, 3) }))
		c.requireNoneWasFenced()
	})
}

func TestControllerThatOneBrokerCannotDialResignsInTime(t *testing.T) {
	withHalfBroken(t, "", func(_ *testing.T, c *halfBroken) {
		c.net.Drop("n2", "n1", 9093)
		time.Sleep(healsWithin)
		c.requireNoneWasFenced()
	})
}

// requireLeadsFor asks each broker for its own topic, over connections that were opened before the fault.
func (h *halfBroken) requireLeadsFor(lasts time.Duration, fault func(), ids ...int32) {
	sockets := map[int32]*kit.Raw{}
	for _, id := range ids {
		sockets[id] = h.connect(id)
		defer sockets[id].Close()
	}
	fault()
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(100 * time.Millisecond) {
		for id, socket := range sockets {
			code := soleErrorCode(socket.Call(produceOfValue(fmt.Sprint("t", id), 1, "v")))
			require.Zero(h.t, code, "broker %d after %v", id, time.Since(began))
		}
	}
}

// Answers take as long as between overloaded nodes, which is too long for Raft's default timers.
func TestLateAnswersKeepTheLeases(t *testing.T) {
	const oneWay = 300 * time.Millisecond
	withHalfBroken(t, "within the session", func(_ *testing.T, c *halfBroken) {
		time.Sleep(peer.KeepOpenInterval)
		c.requireLeadsFor(7*time.Second, func() { c.slowLinks(oneWay) }, 1, 2, 3)
	})
	patient := map[string]string{"controller.quorum.fetch.timeout.ms": "3000", "broker.session.timeout.ms": "20000"}
	withHalfBroken(t, "for good with longer timeouts", func(t *testing.T, c *halfBroken) {
		epoch := c.nodes[1].Image().ControllerEpoch()
		c.requireLeadsFor(25*time.Second, func() { c.slowLinks(oneWay) }, 1, 2, 3)
		require.Equal(t, epoch, c.nodes[1].Image().ControllerEpoch())
		c.repair()
		around(1, c.net.Cut)
		require.InDelta(t, 20, c.untilReplaced(1).Seconds(), 5)
		c.requireDeposed(1)
	}, patient, patient, patient)
}

func (h *halfBroken) slowLinks(oneWay time.Duration) {
	h.net.Slow("n1", "n2", oneWay)
	h.net.Slow("n1", "n3", oneWay)
	h.net.Slow("n2", "n3", oneWay)
}

func TestSlowDials(t *testing.T) {
	withHalfBroken(t, "end no lease", func(_ *testing.T, c *halfBroken) {
		time.Sleep(4 * peer.KeepOpenInterval) // unused connections close
		c.requireLeadsFor(20*time.Second, func() {
			c.net.SetDialDelay(3 * time.Second)
			c.delaySyncs("/metadata", 1500*time.Millisecond, 1)
		}, 1, 2, 3)
		c.requireNoneWasFenced()
	})
	withHalfBroken(t, "end no lease after a reset", func(_ *testing.T, c *halfBroken) {
		c.requireLeadsFor(20*time.Second, func() {
			c.net.SetDialDelay(700 * time.Millisecond)
			c.net.Reset("n1", "n2")
			c.delaySyncs("/metadata", 1500*time.Millisecond, 1)
		}, 1, 2, 3)
		c.requireNoneWasFenced()
	})
	withHalfBroken(t, "let a silent controller be replaced", func(t *testing.T, c *halfBroken) {
		c.net.SetDialDelay(2500 * time.Millisecond)
		around(1, c.net.Cut)
		time.Sleep(2 * healsWithin)
		require.Contains(t, c.shape(2), "6 in sync")
		require.False(t, c.isActive(1))
	})
	withHalfBroken(t, "let a hung controller resign", func(t *testing.T, c *halfBroken) {
		c.net.SetDialDelay(700 * time.Millisecond)
		c.delaySyncs("/", hang, 1)
		time.Sleep(2 * healsWithin)
		require.Contains(t, c.shape(2), "6 in sync")
		require.False(t, c.isActive(1))
	})
}

// The brokers' last heartbeats arrive together, as they do after an election.
func TestLossOfTheLargestZone(t *testing.T) {
	for _, row := range []struct {
		brokers int
		lost    []int32
	}{
		{4, []int32{3, 4}},
		{4, []int32{1, 4}},
		{5, []int32{3, 4}},
		{5, []int32{1, 4}},
		{7, []int32{3, 4, 5}},
		{7, []int32{1, 4, 5}},
		{8, []int32{3, 4, 5}},
		{8, []int32{1, 4, 5}},
	} {
		if row.brokers > 4 && !kit.AllCases() {
			continue
		}
		withHalfBroken(t, fmt.Sprint(row.lost, " of ", row.brokers), func(t *testing.T, c *halfBroken) {
			began := time.Now()
			for _, id := range row.lost {
				c.net.Host(hostOf(id)).Freeze()
				defer c.net.Host(hostOf(id)).Thaw()
			}
			for _, id := range row.lost {
				for c.isActive(id) && time.Since(began) < time.Minute {
					time.Sleep(50 * time.Millisecond)
				}
			}
			t.Log(time.Since(began))
			require.Less(t, time.Since(began), 13*time.Second)
			require.True(t, c.isActive(2))
		}, make([]map[string]string, row.brokers)...)
	}
}

// isActive reports whether a broker is neither fenced nor sidelined in the image of node 2.
func (h *halfBroken) isActive(id int32) bool {
	b, _ := h.nodes[1].Image().Broker(cluster.BrokerID(id))
	return b.Active()
}

// Node 3 is slow to apply the first command of the new controller, so its first heartbeat is answered late.
func TestTimeWithoutAControllerSidelinesNoBroker(t *testing.T) {
	withHalfBroken(t, "", func(t *testing.T, c *halfBroken) {
		around(1, c.net.Cut)
		around(2, c.net.Cut)
		time.Sleep(12 * time.Second)
		c.repair()
		c.delaySyncs("/metadata", 900*time.Millisecond, 3)
		for range 200 {
			time.Sleep(100 * time.Millisecond)
			require.True(t, c.isActive(1) && c.isActive(2) && c.isActive(3))
		}
	})
}
