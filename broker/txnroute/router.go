package txnroute

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/internal/peer/ordered"
	"strandline/internal/ratelimit"
	"strandline/internal/varint"
	"strandline/metadata/image"
)

const (
	streamKind = "transactions"
	// frameBytesMax limits both the size of one frame and the total size of the frames queued for writing.
	frameBytesMax = 64 << 20
	// callsInFlightMax limits the unanswered calls on one stream, and also the calls that a broker serves concurrently. A
	// call over the limit is rejected and retried.
	callsInFlightMax = 1 << 16
	// The back-off before a retry doubles from backoffMin to backoffMax. A metadata change ends the wait.
	backoffMin = 2 * time.Millisecond
	backoffMax = 500 * time.Millisecond
	// warnInterval is the shortest time between two warnings.
	warnInterval = time.Minute
)

// LimitCalls is the limit name passed to Config.LimitHit when too many calls are in flight.
const LimitCalls = "transaction.calls"

// Config configures a Router.
type Config struct {
	Self     cluster.BrokerID
	Watch    Watch
	Logs     Logs
	Mesh     *peer.Mesh
	LimitHit func(limit string) // optional
	Logger   *slog.Logger       // may be nil
}

// Router sends and serves one broker's marker and verification calls. Its methods may be
// called from several goroutines at once.
type Router struct {
	cfg         Config
	ctx         context.Context // cancelled by Close
	cancel      context.CancelFunc
	unsubscribe func()
	streams     *ordered.Streams
	workers     sync.WaitGroup
	coordinator atomic.Pointer[Coordinator]
	changed     atomic.Pointer[chan struct{}] // closed when topics or brokers change
	serving     atomic.Int64
	warnings    ratelimit.Log

	mu        sync.Mutex
	appending map[cluster.ProducerID]bool
	// newestEpochs holds the highest coordinator epoch of the markers seen so far, by
	// partition of txn.Topic. It can be ahead of the image.
	newestEpochs map[cluster.TopicPartition]cluster.LeaderEpoch
}

// New returns a router that serves calls from other brokers.
func New(cfg Config) *Router {
	if cfg.LimitHit == nil {
		cfg.LimitHit = func(string) {}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	r := &Router{
		cfg:          cfg,
		appending:    map[cluster.ProducerID]bool{},
		newestEpochs: map[cluster.TopicPartition]cluster.LeaderEpoch{},
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.changed.Store(new(make(chan struct{})))
	r.streams = ordered.New(ordered.Config{
		Mesh:     cfg.Mesh,
		Kind:     streamKind,
		BytesMax: frameBytesMax,
		CallsMax: callsInFlightMax,
		Accept:   r.acceptStream,
		Logger:   cfg.Logger,
	})
	r.unsubscribe = cfg.Watch.Subscribe(r.onImageChange)
	r.streams.Listen()
	return r
}

// SetCoordinator sets the local coordinator. Until it is called, verifications fail with txn.ErrCoordinatorLoading.
func (r *Router) SetCoordinator(c Coordinator) { r.coordinator.Store(&c) }

// Close ends all calls. It may be called more than once.
func (r *Router) Close() error {
	r.mu.Lock()
	open := r.ctx.Err() == nil
	r.cancel()
	r.mu.Unlock()
	if open {
		r.unsubscribe()
	}
	r.streams.Close()
	r.workers.Wait()
	return nil
}

// onImageChange wakes the calls that wait for new metadata, and closes the streams to brokers that restarted or were
// removed.
func (r *Router) onImageChange(_ *image.Image, d *image.Delta) {
	if len(d.Topics)+len(d.Brokers) == 0 {
		return
	}
	for _, b := range d.Brokers {
		if b.Old != nil && (b.New == nil || b.New.Epoch != b.Old.Epoch) {
			r.streams.Drop(b.Old.ID)
		}
	}
	close(*r.changed.Swap(new(make(chan struct{}))))
}

// replyHandler waits for the reply to a call.
type replyHandler struct {
	partitions int
	answer     func(reply) // does not block
}

// call sends a call to another broker, at most once. It does not block.
func (r *Router) call(ctx context.Context, to cluster.BrokerID, b frameBody, c replyHandler) {
	fail := func() { c.answer(uniformReply(c.partitions, errUnreachable)) }
	err := r.streams.Call(ctx, to, b.appendTo, ordered.Callbacks{Fail: fail, Reply: func(in *varint.Reader) bool {
		answer := readReply(in)
		if len(answer) != c.partitions {
			answer = uniformReply(c.partitions, errCallFailed)
		}
		last := !answer.has(errMarkerPending)
		c.answer(answer)
		return last
	}})
	if errors.Is(err, ordered.ErrBusy) {
		r.cfg.LimitHit(LimitCalls)
		c.answer(uniformReply(c.partitions, errBusy))
	} else if err != nil {
		fail()
	}
}

// image returns the current metadata image, and a channel that is closed when that image becomes outdated.
func (r *Router) image() (*image.Image, <-chan struct{}) {
	changed := *r.changed.Load()
	return r.cfg.Watch.Image(), changed
}

// partitionEpoch pairs a partition with a leader epoch.
type partitionEpoch struct {
	tp    cluster.TopicPartition
	epoch cluster.LeaderEpoch
}

// coordinatorOf returns the coordinator of a transactional id, or NoBroker.
func coordinatorOf(img *image.Image, id string) (cluster.BrokerID, partitionEpoch) {
	t, ok := img.Topic(txn.Topic)
	if !ok || len(t.Partitions) == 0 {
		return cluster.NoBroker, partitionEpoch{epoch: cluster.NoLeaderEpoch}
	}
	n := cluster.CoordinatorPartition(id, int32(len(t.Partitions)))
	return t.Partitions[n].Leader, partitionEpoch{
		cluster.TopicPartition{Topic: t.ID, Partition: n}, t.Partitions[n].LeaderEpoch,
	}
}

// warn logs at most one warning per warnInterval.
func (r *Router) warn(msg string, args ...any) {
	if r.warnings.Allow("", warnInterval) {
		r.cfg.Logger.Warn(msg, args...)
	}
}
