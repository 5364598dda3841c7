package cluster

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/server/serve"
)

const (
	hang = time.Hour
	// healsWithin is what docs/cluster.md promises with the default settings.
	healsWithin = 16 * time.Second
)

// halfBroken is three nodes with default settings on a fake clock. Node N leads the topic
// tN, which has three replicas, and the topic soleN, which has one.
type halfBroken struct {
	t      *testing.T
	net    *memnet.Net
	nodes  []*serve.Node
	delays [3]atomic.Pointer[syncDelay]
	// writesToo makes a delay hang the writes to the log directory.
	writesToo atomic.Bool
}

// syncDelay holds back the syncs under a directory, until it ends.
type syncDelay struct {
	dir   string
	each  time.Duration
	ended chan struct{}
}

// withHalfBroken runs a subtest. settings are further keys for node 1, node 2 and so on. Beyond
// the third, each adds an observer.
func withHalfBroken(t *testing.T, name string, test func(*testing.T, *halfBroken), settings ...map[string]string) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &halfBroken{t: t, net: memnet.New()}
			c.net.SetLatency(time.Millisecond)
			c.nodes = startInBubble(t, c.net, c.onDisk, settings...)
			defer c.repair()
			for id := int32(1); id <= 3; id++ {
				for _, req := range []kmsg.Request{
					creationOn(fmt.Sprint("t", id), id, id%3+1, (id+1)%3+1), creationOn(fmt.Sprint("sole", id), id),
				} {
					require.Zero(t, c.call(1, req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
				}
			}
			time.Sleep(time.Second)
			require.Equal(t, "controller 1, leaders [1 2 3], 9 in sync", c.shape(2))
			test(t, c)
		})
	})
}

// onDisk spares the Pebble databases other than Raft's log. They wait on locks that would
// stop the fake clock.
func (h *halfBroken) onDisk(node int, op disktest.Op) {
	if node >= len(h.delays) {
		return
	}
	d := h.delays[node].Load()
	if d != nil && h.writesToo.Load() && (op.Kind == disktest.OpWriteAt || op.Kind == disktest.OpWriteV) &&
		strings.HasPrefix(op.Name, "/logs/") {
		<-d.ended
	}
	safe := strings.HasPrefix(op.Name, "/logs/") || strings.HasSuffix(op.Name, ".lock") ||
		(strings.HasPrefix(op.Name, "/metadata/raft/") && strings.HasSuffix(op.Name, ".log"))
	if d != nil && op.Kind == disktest.OpSyncData && safe && strings.HasPrefix(op.Name, d.dir) {
		select {
		case <-time.After(d.each):
		case <-d.ended:
		}
	}
}

func (h *halfBroken) delaySyncs(dir string, each time.Duration, ids ...int32) {
	for _, id := range ids {
		h.delays[id-1].Store(&syncDelay{dir, each, make(chan struct{})})
	}
}

func (h *halfBroken) repair() {
	h.net.RepairAll()
	for i := range h.delays {
		if d := h.delays[i].Swap(nil); d != nil {
			close(d.ended)
		}
	}
}

func hostOf(id int32) string { return fmt.Sprint("n", id) }

// around applies a fault to the links from the other nodes to one.
func around(id int32, fault func(from, to string)) {
	fault(hostOf(id%3+1), hostOf(id))
	fault(hostOf((id+1)%3+1), hostOf(id))
}

func (h *halfBroken) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return h.net.Host("client").Dial(ctx, address)
}

func (h *halfBroken) connect(id int32) *kit.Raw {
	conn, err := h.dial(h.t.Context(), "", hostOf(id)+":9092")
	require.NoError(h.t, err)
	return kit.NewRaw(h.t, conn)
}

func (h *halfBroken) call(id int32, req kmsg.Request) kmsg.Response {
	socket := h.connect(id)
	defer socket.Close()
	return socket.Call(req)
}

// shape describes the replicated topics in one node's image.
func (h *halfBroken) shape(id int32) string {
	img, inSync := h.nodes[id-1].Image(), 0
	var leaders []cluster.BrokerID
	for id := 1; id <= 3; id++ {
		topic, _ := img.Topic(fmt.Sprint("t", id))
		leaders, inSync = append(leaders, topic.Partitions[0].Leader), inSync+len(topic.Partitions[0].ISR)
	}
	return fmt.Sprintf("controller %d, leaders %v, %d in sync", img.Controller(), leaders, inSync)
}

// longestPause runs a producer for each replicated topic, from just before a fault until a
// minute after it. Each knows only its topic's first leader. It returns how long after the
// fault the last slow write ended.
func (h *halfBroken) longestPause(fault func()) time.Duration {
	var producers sync.WaitGroup
	ends, struck := make([]time.Duration, 3), time.Now().Add(time.Second)
	ctx, cancel := context.WithDeadline(h.t.Context(), struck.Add(time.Minute))
	defer cancel()
	for i := range int32(3) {
		client, err := kgo.NewClient(kgo.SeedBrokers(hostOf(i+1)+":9092"), kgo.Dialer(h.dial),
			kgo.MetadataMinAge(250*time.Millisecond),
			kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
		require.NoError(h.t, err)
		context.AfterFunc(ctx, client.Close)
		producers.Go(func() {
			for ; time.Since(struck) < 50*time.Second; time.Sleep(200 * time.Millisecond) {
				began := time.Now()
				if client.ProduceSync(ctx, &kgo.Record{Topic: fmt.Sprint("t", i+1)}).FirstErr() != nil ||
					time.Since(began) > 500*time.Millisecond {
					ends[i] = time.Since(struck)
				}
			}
		})
	}
	time.Sleep(time.Until(struck))
	fault()
	producers.Wait()
	h.t.Logf("writes paused until %v after the fault", ends)
	return slices.Max(ends)
}

func (h *halfBroken) requireWhole() {
	h.repair()
	time.Sleep(10 * time.Second)
	for id := int32(1); id <= 3; id++ {
		require.Contains(h.t, h.shape(id), "9 in sync")
		h.requireWritable(id, fmt.Sprint("sole", id))
	}
}

func (h *halfBroken) requireWritable(id int32, topic string) {
	require.Zero(h.t, soleErrorCode(h.call(id, produceOfValue(topic, -1, "v"))), topic)
}

func (h *halfBroken) fetchCode(id int32, topic string, offset int64) error {
	return kerr.ErrorForCode(h.call(id,
		kit.Fetch(11, topic, 0, offset, 1<<20)).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestHungDisk(t *testing.T) {
	// In the short form each role loses its whole disk or one part of it.
	short := []string{"controller /", "controller /metadata/raft", "other /logs"}
	for _, dir := range []string{"/", "/metadata", "/metadata/raft", "/logs"} {
		for victim, role := range map[int32]string{1: "controller", 2: "other"} {
			if !kit.AllCases() && !slices.Contains(short, role+" "+dir) {
				continue
			}
			withHalfBroken(t, role+" "+dir, func(t *testing.T, c *halfBroken) {
				require.Less(t, c.longestPause(func() { c.delaySyncs(dir, hang, victim) }), healsWithin)
				img := c.nodes[2].Image()
				require.NotEqualValues(t, victim, img.Controller())
				require.Contains(t, c.shape(3), "6 in sync")
				kept, _ := img.Topic(fmt.Sprint("sole", victim))
				require.EqualValues(t, victim, kept.Partitions[0].Leader)
				c.requireWritable(victim, kept.Name)
				require.Equal(t, kerr.NotLeaderForPartition.Code,
					soleErrorCode(c.call(victim, produceOfValue(fmt.Sprint("t", victim), 1, "v"))))
				c.requireWhole()
			})
		}
	}
}

// A request that waited for the disk would hold up the later ones on its connection.
func TestHungDiskHoldsNoClient(t *testing.T) {
	withHalfBroken(t, "", func(t *testing.T, c *halfBroken) {
		c.writesToo.Store(true)
		c.delaySyncs("/", hang, 1)
		time.Sleep(healsWithin)
		require.Equal(t, kerr.NotEnoughReplicas.Code, soleErrorCode(c.call(1, produceOfValue("sole1", -1, "v"))))
		require.Equal(t, kerr.NotController.Code,
			c.call(1, creationOn("later", 2)).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		next := c.call(1, &kmsg.MetadataRequest{Version: 7}).(*kmsg.MetadataResponse).ControllerID
		require.Zero(t, c.call(next, creationOn("later", 2)).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
		c.requireWhole()
	})
}

func TestCutOffLeaderHoldsNoProducer(t *testing.T) {
	for victim, role := range map[int32]string{1: "controller", 2: "other"} {
		withHalfBroken(t, role, func(t *testing.T, c *halfBroken) {
			require.Less(t, c.longestPause(func() { around(victim, c.net.Cut) }), 5*time.Second)
		})
	}
}

func TestDisksThatMoveNothing(t *testing.T) {
	for name, fault := range map[string]func(*halfBroken){
		"slow controller": func(c *halfBroken) { c.delaySyncs("/", 150*time.Millisecond, 1) },
		"all slow":        func(c *halfBroken) { c.delaySyncs("/", 150*time.Millisecond, 1, 2, 3) },
		"all hung":        func(c *halfBroken) { c.delaySyncs("/", hang, 1, 2, 3) },
		"all logs hung":   func(c *halfBroken) { c.delaySyncs("/logs", hang, 1, 2, 3) },
		"all sync a backlog": func(c *halfBroken) {
			c.delaySyncs("/logs/t", 45*time.Second, 1, 2, 3)
		},
		"a short pause": func(c *halfBroken) {
			c.delaySyncs("/", hang, 1)
			time.AfterFunc(6*time.Second, c.repair)
		},
	} {
		withHalfBroken(t, name, func(t *testing.T, c *halfBroken) {
			c.longestPause(func() { fault(c) })
			c.requireWhole()
			require.Equal(t, "controller 1, leaders [1 2 3], 9 in sync", c.shape(2))
			c.requireWritable(1, "t1")
		})
	}
}

// No call takes disk.hang.timeout.ms, but heartbeats are answered too late for a lease.
func TestControllerOnACrawlingDisk(t *testing.T) {
	withHalfBroken(t, "", func(t *testing.T, c *halfBroken) {
		require.Less(t, c.longestPause(func() { c.delaySyncs("/", 5*time.Second, 1) }), 30*time.Second)
	})
}

func TestElectionOnSlowDisks(t *testing.T) {
	for _, each := range []time.Duration{150 * time.Millisecond, 400 * time.Millisecond} {
		withHalfBroken(t, each.String(), func(t *testing.T, c *halfBroken) {
			c.delaySyncs("/metadata", each, 2, 3)
			around(1, c.net.Cut)
			began := time.Now()
			for c.nodes[1].Image().Controller() == 1 && time.Since(began) < time.Minute {
				time.Sleep(50 * time.Millisecond)
			}
			t.Log(time.Since(began))
			require.Less(t, time.Since(began), 100*each)
		})
	}
}

func TestPortThatCannotBeDialled(t *testing.T) {
	for _, port := range []int{9093, 9092} {
		for victim, role := range map[int32]string{1: "controller", 2: "other"} {
			withHalfBroken(t, fmt.Sprint(role, " ", port), func(t *testing.T, c *halfBroken) {
				require.Less(t, c.longestPause(func() { around(victim, func(from, to string) { c.net.Drop(from, to, port) }) }),
					healsWithin)
				require.Contains(t, c.shape(3), "6 in sync")
				for id := int32(1); id <= 3; id++ {
					sole, _ := c.nodes[2].Image().Topic(fmt.Sprint("sole", id))
					require.True(t, id == victim || sole.Partitions[0].LeaderEpoch == 0, "broker %d was fenced", id)
				}
				c.requireWhole()
			})
		}
	}
}

func TestShortResetOfTheControllersLinks(t *testing.T) {
	for _, lasts := range []time.Duration{110, 130, 160, 190} {
		withHalfBroken(t, fmt.Sprint(int(lasts)), func(t *testing.T, c *halfBroken) {
			around(1, c.net.Refuse)
			c.net.Refuse("n2", "n3")
			time.Sleep(lasts * time.Millisecond)
			c.requireWhole()
			require.Contains(t, c.shape(2), "leaders [1 2 3]")
		})
	}
}

func TestCutOffLeaderMisleadsNoConsumer(t *testing.T) {
	withHalfBroken(t, "links dropped", func(t *testing.T, c *halfBroken) {
		require.ErrorIs(t, c.fetchCode(2, "t2", 1), kerr.OffsetOutOfRange)
		around(2, c.net.Cut)
		time.Sleep(2 * time.Second)
		require.NoError(t, c.fetchCode(2, "t2", 0))
		time.Sleep(2 * time.Second)
		require.ErrorIs(t, c.fetchCode(2, "t2", 0), kerr.NotLeaderForPartition)
		require.ErrorIs(t, c.fetchCode(2, "t1", 0), kerr.NotLeaderForPartition, "as a follower")
		require.NoError(t, c.fetchCode(2, "sole2", 0))

		socket := c.connect(2)
		for topic, leader := range map[string]int32{"sole2": 2, "t1": 1} {
			resp := socket.Call(&kmsg.MetadataRequest{Version: 7, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
			require.Equal(t, leader, resp.(*kmsg.MetadataResponse).Topics[0].Partitions[0].Leader)
		}
		resp := socket.Call(&kmsg.MetadataRequest{Version: 7, Topics: []kmsg.MetadataRequestTopic{{Topic: new("t2")}}})
		require.Equal(t, kerr.LeaderNotAvailable.Code, resp.(*kmsg.MetadataResponse).Topics[0].Partitions[0].ErrorCode)
		require.True(t, socket.Closed(), "the client has to ask another broker")
	})
	for victim, role := range map[int32]string{1: "controller", 2: "other"} {
		withHalfBroken(t, "links reset, "+role, func(t *testing.T, c *halfBroken) {
			topic := fmt.Sprint("t", victim)
			around(victim, c.net.Refuse)
			for _, wait := range []time.Duration{200 * time.Millisecond, time.Minute} {
				time.Sleep(wait)
				c.requireWritable(victim+1, topic)
				require.ErrorIs(t, c.fetchCode(victim, topic, 1), kerr.NotLeaderForPartition)
				require.NoError(t, c.fetchCode(victim, topic, 0))
				require.ErrorIs(t, c.fetchCode(victim, fmt.Sprint("sole", victim), 1), kerr.OffsetOutOfRange)
			}
		})
	}
}
