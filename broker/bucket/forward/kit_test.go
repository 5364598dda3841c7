package forward

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/require"

	"strandline/broker/bucket/bundle/bundletest"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const (
	linger     = 250 * time.Millisecond
	batchBytes = 16 << 10
)

var (
	topic    = cluster.TopicID{9}
	oneBatch = RequestSize{Records: 16, Bytes: batchBytes, LargestBatch: batchBytes}
)

// world is three forwarders in three zones. Partition i is led by broker i%3+1.
type world struct {
	*testing.T
	net     *memnet.Net
	img     atomic.Pointer[image.Image]
	store   bundletest.Store
	brokers map[cluster.BrokerID]*Forwarder
	dialled atomic.Int64 // bytes that callers have written
	paused  atomic.Int64
	// connections numbers the clients' connections.
	connections atomic.Uint64

	// onAppend gives a batch's code. onAwait may delay its result.
	onAppend func(name string) int16
	onAwait  func(ctx context.Context)

	mu   sync.Mutex
	logs map[int32][]string // "name@leader"
}

type options struct {
	racks    string // one letter for each broker
	settings func(*config.Bucket)
}

func bubble(t *testing.T, o options, run func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, net: memnet.New(), brokers: map[cluster.BrokerID]*Forwarder{}, logs: map[int32][]string{}}
		w.net.SetLatency(0)
		w.img.Store(image.Empty())
		w.apply(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"})
		settings := config.Bucket{Linger: linger, MaxBytes: 8 << 20, Timeout: 2 * time.Second, BufferBytes: 256 << 20}
		if o.settings != nil {
			o.settings(&settings)
		}
		all := []cluster.BrokerID{1, 2, 3}
		added := command.PartitionsAdded{Topic: topic, Total: 3}
		for i, id := range all {
			w.apply(command.BrokerRegistered{ID: id, Rack: (o.racks + "abc")[i : i+1]})
			added.Partitions = append(added.Partitions, command.NewPartition{Leader: id, Replicas: all, ISR: all})
			host := w.net.Host(fmt.Sprint("b", id))
			l, err := host.Listen(":1")
			require.NoError(t, err)
			mesh := peer.New(counted{host, w}, peer.Identity{Node: id})
			defer mesh.Close()
			mesh.Split(l, peer.InterBroker, peer.Guard{})
			mesh.ResolveBrokers(func(to cluster.BrokerID) (peer.Endpoint, bool) {
				return peer.Endpoint{Node: to, Address: fmt.Sprintf("b%d:1", to)}, true
			})
			f := New(Config{
				Self:            id,
				Settings:        settings,
				RequestBytesMax: 1 << 20,
				Image:           w.img.Load,
				Bundles:         &w.store,
				Mesh:            mesh,
				Registry:        prometheus.NewRegistry(),
				LimitHit:        func(string) { w.paused.Add(1) },
				Logger:          slog.New(slog.DiscardHandler),
			})
			f.Serve(func() Session { return leader{w, id} })
			defer f.Close()
			w.brokers[id] = f
		}
		w.apply(command.TopicCreated{
			ID:         topic,
			Name:       "t",
			Partitions: 3,
			Configs:    map[string]string{config.WritePathKey: config.WritePathBucket},
		}, added)
		run(w)
	})
}

type counted struct {
	*memnet.Host
	w *world
}

func (c counted) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := c.Host.Dial(ctx, address)
	return countedConn{conn, c.w}, err
}

type countedConn struct {
	net.Conn
	w *world
}

func (c countedConn) Write(b []byte) (int, error) {
	c.w.dialled.Add(int64(len(b)))
	return c.Conn.Write(b)
}

func (w *world) apply(records ...command.Record) {
	img := w.img.Load()
	img, _, err := img.Apply(image.Position{Index: img.Index() + 1, Term: 1},
		command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: img.Index(), TimeMs: 1, Records: records})
	require.NoError(w, err)
	w.img.Store(img)
}

func (w *world) elect(n int32, leader cluster.BrokerID, isr ...cluster.BrokerID) {
	_, p, _ := w.img.Load().Partition(tp(n))
	w.apply(command.PartitionsChanged{Topic: topic, Changes: []command.PartitionChange{
		{Partition: n, PartitionEpoch: p.PartitionEpoch + 1, Leader: leader, LeaderEpoch: p.LeaderEpoch + 1, ISR: isr},
	}})
}

func tp(n int32) cluster.TopicPartition { return cluster.TopicPartition{Topic: topic, Partition: n} }

// leader is a Session that logs the names of the batches.
type leader struct {
	w  *world
	id cluster.BrokerID
}

func (l leader) Append(ctx context.Context, _ cluster.BrokerID, write Write) func() []Result {
	results := make([]Result, len(write.Batches))
	for i, b := range write.Batches {
		name := strings.TrimSpace(string(b.Records))
		if l.w.onAppend != nil {
			results[i].Code = l.w.onAppend(name)
		}
		l.w.mu.Lock()
		results[i].BaseOffset = int64(len(l.w.logs[b.TP.Partition]))
		if results[i].Code == 0 {
			l.w.logs[b.TP.Partition] = append(l.w.logs[b.TP.Partition], fmt.Sprint(name, "@", l.id))
		}
		l.w.mu.Unlock()
	}
	return func() []Result {
		if l.w.onAwait != nil {
			l.w.onAwait(ctx)
		}
		return results
	}
}

func (w *world) stream(broker cluster.BrokerID) *Stream { return w.open(w.Context(), broker) }

func (w *world) open(conn context.Context, broker cluster.BrokerID) *Stream {
	return w.brokers[broker].Open(conn, w.connections.Add(1))
}

func request(name string, partitions ...int32) Write {
	write := Write{Version: 9, Acks: -1, Timeout: 30 * time.Second}
	for _, n := range partitions {
		write.Batches = append(write.Batches, Batch{TP: tp(n), Records: fmt.Appendf(nil, "%-*s", batchBytes, name)})
	}
	return write
}

func (w *world) write(l *Stream, name string, partitions ...int32) *PendingWrite {
	p, err := l.Submit(request(name, partitions...), oneBatch)
	require.NoError(w, err)
	return p
}

func (w *world) log(n int32) []string {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.logs[n])
}

func (w *world) expect(n int32, log ...string) {
	w.Helper()
	require.Equal(w, log, w.log(n))
}

func (w *world) direct(broker cluster.BrokerID, cause string) int {
	var m dto.Metric
	require.NoError(w, w.brokers[broker].metrics.direct.WithLabelValues(cause).Write(&m))
	return int(m.GetCounter().GetValue())
}

// empty checks that no forwarder holds anything.
func (w *world) empty() {
	w.Helper()
	synctest.Wait()
	for _, f := range w.brokers {
		require.True(w, f.memory.TryAcquire(f.maxPendingWriteBytes()))
		f.memory.Release(f.maxPendingWriteBytes())
		require.Empty(w, f.sent)
		require.Empty(w, f.own.streams)
		require.Empty(w, f.own.last)
	}
}

func outcome(p *PendingWrite) Result {
	<-p.Done()
	return p.Result(0)
}

func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// delays returns a store hook. Its n-th call blocks for the n-th duration.
func delays(d ...time.Duration) func(context.Context) error {
	var calls atomic.Int64
	return func(ctx context.Context) error {
		if n := int(calls.Add(1)); n <= len(d) {
			select {
			case <-time.After(d[n-1]):
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	}
}
