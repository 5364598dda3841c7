package replication

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/internal/peer"
	"strandline/metadata/config"
)

// world is brokers 1 and 2 on an in-memory network, with a fake clock.
type world struct {
	*testing.T
	net      *memnet.Net
	one, two *broker
	sources  sync.Map
	fetchers atomic.Int32 // num.replica.fetchers of both brokers; 0 means 1
	change   func(*Config)
	settings map[string]string // of new replicas
}

type broker struct {
	*Manager
	w          *world
	host       *memnet.Host
	fs         disk.FS
	registry   *prometheus.Registry
	log        logBuffer
	checkpoint partition.LogStartCheckpoint // of new replicas
}

type logBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, b...)
	return len(b), nil
}

func (l *logBuffer) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return bytes.Count(l.text, []byte(s))
}

func simulate(t *testing.T, change func(*Config), test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{T: t, net: memnet.New(), change: change}
		w.net.SetLatency(0)
		w.one, w.two = w.start(1, "one", "ours"), w.start(2, "two", "ours")
		test(w)
	})
}

func (w *world) start(id cluster.BrokerID, host, clusterID string) *broker {
	b := &broker{w: w, host: w.net.Host(host), fs: disktest.NewCrash(1), registry: prometheus.NewRegistry()}
	cfg := Config{
		Self:        id,
		BrokerEpoch: func() cluster.BrokerEpoch { return 7 },
		Mesh:        peer.New(b.host, peer.Identity{ClusterID: clusterID, Node: id}),
		Source: func(id cluster.BrokerID) FetchSource {
			address, _ := w.sources.Load(id)
			return FetchSource{Endpoint: peer.Endpoint{Node: id, Address: address.(string)}}
		},
		PartitionBytes: 1 << 20,
		ResponseBytes:  10 << 20,
		Wait:           500 * time.Millisecond,
		Backoff:        time.Second,
		SocketTimeout:  30 * time.Second,
		LagMax:         30 * time.Second,
		Logger:         slog.New(slog.NewTextHandler(&b.log, nil)),
		Registry:       b.registry,
		LimitHit:       func(string) {},
		Fetchers:       func() int { return int(max(w.fetchers.Load(), 1)) },
		LowDirs:        func() []cluster.DirectoryID { return nil },

		ServesConsumers: func(cluster.BrokerID) bool { return false },
	}
	if w.change != nil {
		w.change(&cfg)
	}
	b.Manager = Start(cfg)
	b.listen(host + ":9092")
	w.Cleanup(func() {
		require.NoError(w, b.Close(context.Background()))
		require.NoError(w, cfg.Mesh.Close())
	})
	return b
}

func (b *broker) listen(address string) {
	l, err := b.host.Listen(address)
	require.NoError(b.w, err)
	b.cfg.Mesh.Split(l, peer.InterBroker, peer.Guard{})
	b.w.sources.Store(b.cfg.Self, address)
}

// counted sums the series of a counter.
func (b *broker) counted(name string) (sum int) {
	families, err := b.registry.Gather()
	require.NoError(b.w, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "strandline_replication_"+name+"_total" {
				sum += int(m.GetCounter().GetValue())
			}
		}
	}
	return sum
}

// pass lets fake time pass and everything come to rest.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// replica is a real partition with hooks for faults.
type replica struct {
	*partition.Partition
	b     *broker
	calls atomic.Int64

	onRequest  func(partition.ReadRequest)
	onPosition func(*partition.FetchPosition)
	onRead     func(*partition.ReadResult) error
	onAppend   func(partition.Fetched) error
	onOffsets  func() error // before an answer without records is applied
	onTier     func(context.Context) error
	prefers    bool
	synced     chan struct{} // while it is open, appended records count as unsynced
}

func (b *broker) open(index int32) *replica {
	tp := cluster.TopicPartition{Topic: cluster.TopicID{1, byte(index % 3)}, Partition: index}
	settings, dir := config.EffectiveTopic(config.Layers{Topic: b.w.settings}), fmt.Sprint("/t-", index)
	require.NoError(b.w, disk.EnsureDir(b.fs, dir))
	log, err := locallog.Open(locallog.Config{
		FS:        b.fs,
		Dir:       dir,
		Partition: dir,
		Settings:  partition.LogSettings(settings),
		LogStart:  cluster.NoOffset,
	})
	require.NoError(b.w, err)
	p := partition.New(partition.Config{
		TopicPartition: tp,
		Topic:          "t",
		Self:           b.cfg.Self,
		Settings:       settings,
		Log:            log,
		HighWatermark:  cluster.NoOffset,
		Checkpoint:     b.checkpoint,
	})
	b.w.Cleanup(func() { _ = p.Close(false) })
	return &replica{Partition: p, b: b}
}

// pair returns a partition that broker 1 leads. prepare may set hooks.
func (w *world) pair(index int32, prepare func(leader, follower *replica)) (leader, follower *replica) {
	leader, follower = w.one.open(index), w.two.open(index)
	if prepare != nil {
		prepare(leader, follower)
	}
	leader.become(1, 0)
	follower.become(1, 0)
	synctest.Wait()
	return leader, follower
}

func (r *replica) become(leader cluster.BrokerID, epoch cluster.LeaderEpoch, isr ...cluster.BrokerID) {
	both := []cluster.BrokerID{1, 2}
	if isr == nil {
		isr = both
	}
	finish, err := r.BeginRole(partition.Leadership{
		Leader:         leader,
		LeaderEpoch:    epoch,
		PartitionEpoch: cluster.PartitionEpoch(epoch),
		Replicas:       both,
		ISR:            isr,
	})
	require.NoError(r.b.w, err)
	require.Nil(r.b.w, finish, "there is no tier to read")
	r.b.RoleChanged(r)
}

// write appends a batch of one record, and returns its bytes. No time passes.
func (r *replica) write(size int) int {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(time.Now().UnixMilli(), nil, bytes.Repeat([]byte{byte(size)}, size))
	batch := b.Build()
	_, _, err := r.Append(partition.AppendRequest{
		Records:            batch,
		RequiredAcks:       1,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
	})
	require.NoError(r.b.w, err)
	synctest.Wait()
	return len(batch)
}

func (r *replica) committed() bool { return r.HighWatermark() == r.LogEndOffset() }

func (w *world) same(a, b *replica) {
	w.Helper()
	require.True(w, a.committed() && b.committed(), "watermarks %d and %d, ends %d and %d",
		a.HighWatermark(), b.HighWatermark(), a.LogEndOffset(), b.LogEndOffset())
	want, err := a.ReadDecided(nil, a.LogStartOffset(), 1<<30)
	require.NoError(w, err)
	got, err := b.ReadDecided(nil, b.LogStartOffset(), 1<<30)
	require.NoError(w, err)
	require.True(w, bytes.Equal(want, got), "the logs differ")
}

func (r *replica) Read(req partition.ReadRequest) (partition.ReadResult, error) {
	r.calls.Add(1)
	if r.onRequest != nil {
		r.onRequest(req)
	}
	result, err := r.Partition.Read(req)
	if err == nil && r.onRead != nil {
		if err := r.onRead(&result); err != nil {
			result.Release()
			return partition.ReadResult{}, err
		}
	}
	return result, err
}

func (r *replica) FetchPosition() (partition.FetchPosition, bool) {
	r.calls.Add(1)
	at, ok := r.Partition.FetchPosition()
	select {
	case <-r.synced:
	default:
		at.Unsynced = at.Unsynced || (r.synced != nil && at.Offset > 0)
	}
	if r.onPosition != nil {
		r.onPosition(&at)
	}
	return at, ok
}

func (r *replica) AwaitSynced(ctx context.Context) error {
	if r.synced != nil {
		select {
		case <-r.synced:
		case <-ctx.Done():
		}
	}
	return r.Partition.AwaitSynced(ctx)
}

func (r *replica) AppendFetched(f partition.Fetched) error {
	if r.onAppend != nil && len(f.Records) > 0 {
		if err := r.onAppend(f); err != nil {
			return err
		}
	}
	if r.onOffsets != nil && len(f.Records) == 0 {
		if err := r.onOffsets(); err != nil {
			return err
		}
	}
	return r.Partition.AppendFetched(f)
}

func (r *replica) ShouldRestartFromTier() bool { return r.prefers }

func (r *replica) RestartFromTier(ctx context.Context, _ cluster.LeaderEpoch) error {
	return r.onTier(ctx)
}
