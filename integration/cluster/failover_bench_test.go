package cluster

import (
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// BenchmarkFailover measures, with default settings, the time from a leader's last
// accepted acks=all produce to its successor's first. A client's back-off comes on
// top. -benchtime 1x takes 20 samples of each kind, or 3 with -short.
func BenchmarkFailover(b *testing.B) {
	samples := 20
	if testing.Short() {
		samples = 3
	}
	for _, kind := range []struct {
		name       string
		signal     syscall.Signal // 0: the links to the other nodes drop all packets
		controller bool
	}{
		{"kill", syscall.SIGKILL, false},
		{"kill-controller", syscall.SIGKILL, true},
		{"orderly", syscall.SIGTERM, false},
		{"orderly-controller", syscall.SIGTERM, true},
		{"sigstop", syscall.SIGSTOP, false},
		{"sigstop-controller", syscall.SIGSTOP, true},
		{"cut", 0, false},
		{"cut-controller", 0, true},
	} {
		b.Run(kind.name, func(b *testing.B) {
			c, links := kit.NewCluster(b, 3, nil), kit.NewLinks(b)
			if kind.signal == 0 {
				c = kit.NewClusterOn(b, links, 3, nil)
			}
			c.Start()
			var gaps []time.Duration
			for i := range samples * b.N {
				topic, victim := fmt.Sprint("t", i), c.Controller()
				if !kind.controller {
					victim = victim%3 + 1
				}
				createLedBy(b, c, topic, victim)
				// spreads the faults between two heartbeats
				kit.Pause(time.Second * time.Duration(i%samples) / time.Duration(samples))
				gaps = append(gaps, failoverGap(b, c, links, topic, victim, kind.signal))
				awaitReadyz(b, c.Node(victim))
				c.AwaitInSync(topic)
			}
			slices.Sort(gaps)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(gaps[len(gaps)/2].Seconds(), "median-s")
			b.ReportMetric(gaps[len(gaps)-1].Seconds(), "worst-s")
		})
	}
}

// failoverGap signals or cuts off a leader while every broker is offered records, and then
// brings it back.
func failoverGap(
	b *testing.B, c *kit.Cluster, links *kit.Links, topic string, victim int32, signal syscall.Signal,
) time.Duration {
	var (
		mu          sync.Mutex
		last, first time.Time
		probes      sync.WaitGroup
		sockets     []*kit.Raw
	)
	for i, s := range c.Nodes {
		socket := kit.Dial(b, s.Addr)
		sockets = append(sockets, socket)
		probes.Go(func() {
			for range time.Tick(2 * time.Millisecond) {
				resp, err := socket.Try(produceOfValue(topic, -1, "probe"))
				if err != nil {
					return
				}
				mu.Lock()
				switch {
				case soleErrorCode(resp) != 0 || !first.IsZero():
				case int32(i+1) == victim:
					last = time.Now()
				default:
					first = time.Now()
				}
				mu.Unlock()
			}
		})
	}
	await := func(what string, at *time.Time) {
		kit.Eventually(b, kit.ClusterTimeout, what, func() bool {
			mu.Lock()
			defer mu.Unlock()
			return !at.IsZero()
		})
	}
	await("the leader accepts", &last)
	if signal == 0 {
		for _, other := range []int32{victim%3 + 1, (victim+1)%3 + 1} {
			links.Cut(victim, other)
			links.Cut(other, victim)
		}
	} else {
		c.Node(victim).Signal(signal)
	}
	await("a successor accepts", &first)
	for _, socket := range sockets {
		require.NoError(b, socket.Close())
	}
	probes.Wait()
	switch signal {
	case 0:
		links.Heal()
	case syscall.SIGSTOP:
		c.Node(victim).Signal(syscall.SIGCONT)
	default:
		c.Node(victim).Wait(10 * time.Second)
		c.Start(victim)
	}
	return first.Sub(last)
}
