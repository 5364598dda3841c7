package forward

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"golang.org/x/sync/semaphore"

	"strandline/broker/bucket/bundle"
	"strandline/broker/bucket/traffic"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/internal/peer/ordered"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

const (
	streamKind = "writes"
	// callsMax bounds the unanswered calls to one leader. The write buffer's memory limit is normally reached first.
	callsMax = 1 << 18
	// batchOverhead is the number of bytes that each batch counts against the write buffer, in addition to its records.
	batchOverhead = 512
)

// LimitBuffer is the limit name passed to Config.LimitHit when a producer must wait because the write buffer is full.
const LimitBuffer = "bucket.write.buffer.bytes"

// Config configures a Forwarder. Every field but Traffic must be set.
type Config struct {
	Self     cluster.BrokerID
	Settings config.Bucket
	// RequestBytesMax is the size of the largest Produce request.
	RequestBytesMax int
	Image           func() *image.Image
	Bundles         bundle.Store
	Mesh            *peer.Mesh
	Traffic         *traffic.Meter
	Registry        prometheus.Registerer
	LimitHit        func(limit string)
	Logger          *slog.Logger
}

// Forwarder forwards produced batches of bucket topics to their leaders, and appends the batches that other brokers
// forward to this broker. It is safe for concurrent use.
type Forwarder struct {
	cfg         Config
	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	draining    context.Context // ends with Drain or Close
	startDrain  context.CancelFunc
	workers     sync.WaitGroup
	peerStreams *ordered.Streams
	memory      *semaphore.Weighted
	metrics     metrics
	sessions    func() Session
	own         *leaderInbox // takes the writes to partitions that this broker leads
	numbers     atomic.Uint64

	mu sync.Mutex
	// openGroup collects the batches of the next bundle, or is nil. It is the last entry of queue.
	openGroup *batchGroup
	queue     []*batchGroup // groups not yet sent to their leaders, oldest first
	sent      map[uint64][]*pendingBatch
}

// New returns a forwarder. It must not be used before Serve.
func New(cfg Config) *Forwarder {
	f := &Forwarder{cfg: cfg, metrics: newMetrics(cfg.Registry), sent: map[uint64][]*pendingBatch{}}
	f.memory = semaphore.NewWeighted(f.maxPendingWriteBytes())
	f.ctx, f.cancel = context.WithCancel(context.Background())
	f.draining, f.startDrain = context.WithCancel(f.ctx)
	f.numbers.Store(rand.Uint64N(1 << 40)) // need only differ from the numbers used before a restart
	f.own = f.newInbox(f.ctx, cfg.Self, 0)
	f.peerStreams = ordered.New(ordered.Config{
		Mesh:     cfg.Mesh,
		Kind:     streamKind,
		BytesMax: cfg.Settings.BufferBytes + 2*cfg.RequestBytesMax,
		CallsMax: callsMax,
		Accept: func(ctx context.Context, from cluster.BrokerID) ordered.CallHandler {
			return f.newInbox(ctx, from, f.numbers.Add(1)).serve
		},
		Logger: cfg.Logger,
	})
	return f
}

// maxPendingWriteBytes returns the memory limit for unanswered writes: half of bucket.write.buffer.bytes. Downloads use
// the other half.
func (f *Forwarder) maxPendingWriteBytes() int64 { return int64(f.cfg.Settings.BufferBytes / 2) }

// Serve starts accepting the writes that other brokers forward. sessions must return a new Session on each call.
func (f *Forwarder) Serve(sessions func() Session) {
	f.sessions = sessions
	f.peerStreams.Listen()
}

// BrokersChanged closes the streams to brokers that were removed or have restarted, so that writes sent to them fail at
// once.
func (f *Forwarder) BrokersChanged(d *image.Delta) {
	for _, b := range d.Brokers {
		if b.Old != nil && (b.New == nil || b.New.Epoch != b.Old.Epoch) {
			f.peerStreams.Drop(b.Old.ID)
		}
	}
}

// Drain prepares for shutdown by making all writes bypass the object store. It returns when the writes received so far
// have been answered, or when ctx ends.
func (f *Forwarder) Drain(ctx context.Context) {
	f.startDrain()
	f.mu.Lock()
	f.sealGroupLocked()
	var earlier []*pendingBatch
	for _, l := range f.queue {
		earlier = append(earlier, l.items...)
	}
	for _, items := range f.sent {
		earlier = append(earlier, items...)
	}
	f.mu.Unlock()
	for _, it := range earlier {
		select {
		case <-it.of.done:
		case <-ctx.Done():
			return
		}
	}
}

// Close fails the unanswered writes. It may be called more than once.
func (f *Forwarder) Close() error {
	f.mu.Lock()
	f.cancel()
	f.sealGroupLocked()
	f.mu.Unlock()
	f.peerStreams.Close()
	f.workers.Wait()
	return nil
}

// The reasons for which records bypass the object store, as metric labels.
const (
	causeSmall     = "small"
	causeHeldBack  = "held_back"
	causePutFailed = "put_failed"
	causeGetFailed = "get_failed"
	causeStopping  = "stopping"
)

type metrics struct {
	bundled prometheus.Counter
	direct  *prometheus.CounterVec
}

var directCauses = []string{causeSmall, causeHeldBack, causePutFailed, causeGetFailed, causeStopping}

// StoreBypassBytesByCause returns the bytes that have bypassed the object store since startup, by cause.
func (f *Forwarder) StoreBypassBytesByCause() map[string]float64 {
	bytes := map[string]float64{}
	for _, cause := range directCauses {
		var m dto.Metric
		if f.metrics.direct.WithLabelValues(cause).Write(&m) == nil {
			bytes[cause] = m.GetCounter().GetValue()
		}
	}
	return bytes
}

// DescribeMetrics registers this package's metrics with reg, so that the metrics documentation can be generated.
func DescribeMetrics(reg prometheus.Registerer) { newMetrics(reg) }

func newMetrics(reg prometheus.Registerer) metrics {
	m := metrics{
		bundled: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "strandline_bucket_bundled_bytes_total",
			Help: "Bytes of bucket topics that this broker received and wrote into bundles.",
		}),
		direct: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strandline_bucket_direct_bytes_total",
			Help: "Bytes of bucket topics that reached their leader without a bundle, by cause (small, held_back, put_failed, get_failed or stopping).",
		}, []string{"cause"}),
	}
	for _, cause := range directCauses {
		m.direct.WithLabelValues(cause)
	}
	reg.MustRegister(m.bundled, m.direct)
	return m
}
