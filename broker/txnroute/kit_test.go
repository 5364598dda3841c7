package txnroute

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/txn"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// world is three routers on a network in memory. Broker 1 is the coordinator, and
// partition i of topic "t" is led by broker i%3+1.
type world struct {
	t       *testing.T
	net     *memnet.Net
	img     atomic.Pointer[image.Image] // the controller's
	brokers map[cluster.BrokerID]*broker

	mu       sync.Mutex
	written  []string // "producer>topic-partition@broker"
	markers  []Marker
	onAppend func(partition int32, m Marker) (Ack, error)
	log      []byte
}

// Write takes the routers' log.
func (w *world) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.log = append(w.log, line...)
	return len(line), nil
}

type broker struct {
	*Router
	*memnet.Host
	w       *world
	id      cluster.BrokerID
	img     atomic.Pointer[image.Image]
	changed func(*image.Image, *image.Delta)
	lagging atomic.Bool
	conn    atomic.Pointer[lateConn] // the last one dialled
}

func bubble(t *testing.T, run func(t *testing.T, w *world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, net: memnet.New(), brokers: map[cluster.BrokerID]*broker{}}
		w.img.Store(image.Empty())
		for id := cluster.BrokerID(1); id <= 3; id++ {
			b := &broker{Host: w.net.Host(fmt.Sprint("b", id)), w: w, id: id}
			b.img.Store(image.Empty())
			l, err := b.Listen(":1")
			require.NoError(t, err)
			mesh := peer.New(b, peer.Identity{Node: id})
			defer mesh.Close()
			mesh.Split(l, peer.InterBroker, peer.Guard{})
			mesh.ResolveBrokers(func(to cluster.BrokerID) (peer.Endpoint, bool) {
				return peer.Endpoint{Node: to, Address: fmt.Sprintf("b%d:1", to)}, true
			})
			b.Router = New(Config{Self: id, Watch: b, Logs: b, Mesh: mesh, Logger: slog.New(slog.NewTextHandler(w, nil))})
			defer b.Close()
			w.brokers[id] = b
		}
		w.apply(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"})
		w.apply(creation(txn.Topic, 1)...)
		w.apply(creation("t", 6)...)
		run(t, w)
	})
}

func creation(name string, partitions int32) []command.Record {
	id, replicas := cluster.NewTopicID(), []cluster.BrokerID{1, 2, 3}
	added := command.PartitionsAdded{Topic: id, Total: partitions}
	for i := range partitions {
		added.Partitions = append(added.Partitions, command.NewPartition{
			Leader:   replicas[i%3],
			Replicas: replicas,
			ISR:      replicas,
		})
	}
	return []command.Record{command.TopicCreated{ID: id, Name: name, Partitions: partitions}, added}
}

func (w *world) apply(records ...command.Record) {
	img := w.img.Load()
	img, _, err := img.Apply(image.Position{Index: img.Index() + 1, Term: 1},
		command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: img.Index(), TimeMs: 1, Records: records})
	require.NoError(w.t, err)
	w.img.Store(img)
	for id := cluster.BrokerID(3); id >= 1; id-- {
		_ = w.brokers[id].CatchUp(w.t.Context())
	}
	synctest.Wait()
}

func (w *world) elect(topic string, n int32, leader cluster.BrokerID) {
	t, _ := w.img.Load().Topic(topic)
	p := t.Partitions[n]
	w.apply(command.PartitionsChanged{Topic: t.ID, Changes: []command.PartitionChange{
		{Partition: n, PartitionEpoch: p.PartitionEpoch + 1, Leader: leader, LeaderEpoch: p.LeaderEpoch + 1, ISR: p.ISR},
	}})
}

func (w *world) deletion(topic string) []command.Record {
	t, _ := w.img.Load().Topic(topic)
	return []command.Record{command.TopicDeleted{Topic: t.ID}}
}

func (b *broker) Image() *image.Image { return b.img.Load() }

func (b *broker) Subscribe(fn func(*image.Image, *image.Delta)) func() {
	b.changed = fn
	return func() {}
}

func (b *broker) CatchUp(context.Context) error {
	if b.lagging.Load() {
		return context.DeadlineExceeded
	}
	img := b.w.img.Load()
	b.changed(img, image.Diff(b.img.Swap(img), img))
	return nil
}

func (b *broker) AppendMarker(tp cluster.TopicPartition, epoch cluster.LeaderEpoch, m Marker) (ack Ack, err error) {
	t, p, ok := b.Image().Partition(tp)
	if !ok || p.Leader != b.id || p.LeaderEpoch != epoch {
		return nil, partition.ErrNotLeader
	}
	b.w.mu.Lock()
	hook := b.w.onAppend
	b.w.mu.Unlock()
	if hook != nil {
		if ack, err = hook(tp.Partition, m); err != nil {
			return nil, err
		}
	}
	b.w.mu.Lock()
	defer b.w.mu.Unlock()
	b.w.written = append(b.w.written, fmt.Sprintf("%d>%s-%d@%d", m.ProducerID, t.Name, tp.Partition, b.id))
	b.w.markers = append(b.w.markers, m)
	return ack, nil
}

func (w *world) hook(fn func(partition int32, m Marker) (Ack, error)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.onAppend = fn
}

// expect checks the markers appended since its last call.
func (w *world) expect(written ...string) {
	w.t.Helper()
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	require.ElementsMatch(w.t, written, w.written)
	w.written = nil
}

func named(topic string, numbers ...int32) (partitions []txn.Partition) {
	for _, n := range numbers {
		partitions = append(partitions, txn.Partition{Topic: topic, Partition: n})
	}
	return partitions
}

// write starts WriteMarkers on broker 1. The channel is empty until that returns.
func (w *world) write(producer cluster.ProducerID, partitions []txn.Partition) chan error {
	done := make(chan error, 1)
	go func() { done <- w.brokers[1].WriteMarkers(w.t.Context(), Marker{ProducerID: producer}, partitions) }()
	synctest.Wait()
	return done
}

// finished requires that a write has succeeded, without any time passing.
func (w *world) finished(done chan error) {
	w.t.Helper()
	synctest.Wait()
	require.Len(w.t, done, 1)
	require.NoError(w.t, <-done)
}

// slowAck is committed when it is closed.
type slowAck chan struct{}

func (a slowAck) Done() <-chan struct{} { return a }
func (slowAck) Err() error              { return nil }

type verifier func(ctx context.Context, v Verification) []error

func (ve verifier) Verify(ctx context.Context, v Verification) []error { return ve(ctx, v) }

// lateConn can keep its bytes and its close on the way while newer connections work.
type lateConn struct {
	net.Conn
	late atomic.Bool
	kept chan []byte
}

func (b *broker) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := b.Host.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	late := &lateConn{Conn: c, kept: make(chan []byte, 100)}
	b.conn.Store(late)
	return late, nil
}

func (c *lateConn) Write(p []byte) (int, error) {
	if c.late.Load() {
		c.kept <- slices.Clone(p)
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *lateConn) Close() error {
	if c.late.Load() {
		return c.SetReadDeadline(time.Now())
	}
	return c.Conn.Close()
}
