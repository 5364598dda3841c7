package repair

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/expiry"
	"strandline/internal/hold"
	"strandline/internal/peer"
	"strandline/internal/ratelimit"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/compressor"
	"strandline/tiering/location"
	"strandline/tiering/objstore"
	"strandline/tiering/remotelog"
	"strandline/tiering/sweep"
	"strandline/tiering/upload"
	"strandline/tiering/verify"
)

const (
	// repairPollInterval is how often the list of bad objects is sent to other brokers, and how often repairs are
	// attempted.
	repairPollInterval = 500 * time.Millisecond
	// followerRepairDelayStep is the delay between successive replicas' first repair attempts, so that usually only one
	// replica uploads.
	followerRepairDelayStep = time.Second
	// backoffMax is the maximum backoff after a failed repair. Each attempt rereads the records, so the maximum grows
	// by one second per retryBytesPerSecond bytes of the object.
	backoffMax          = 5 * time.Second
	retryBytesPerSecond = 8 << 20
)

// Config configures a Repairer. Every field is required.
type Config struct {
	Self      cluster.BrokerID
	Store     objstore.Store
	Ownership *location.Ownership
	Checker   *location.Checker
	Remote    *remotelog.Log
	Image     func() *image.Image
	Catalog   watch.Catalog
	Submitter watch.Submitter
	// CatchUp waits until this broker has applied all metadata that the controller has committed.
	CatchUp func(context.Context) error
	Mesh    *peer.Mesh
	Files   location.Files
	Replica func(cluster.TopicPartition) (*partition.Partition, bool)
	// WholeLogs asks which replicas of a topic can replace their tier.
	WholeLogs func(context.Context, cluster.TopicID) request.WholeLogs
	// Permit, Limit, Scratch, Compressor and UploadDeadline have the same meaning as in archive.Config.
	Permit         func() *hold.Hold
	Limit          *ratelimit.Limiter
	Scratch        func(bytes int64) (disk.File, error)
	Compressor     *compressor.Compressor
	UploadDeadline time.Duration
	Logger         *slog.Logger
	Expiry         expiry.Clock // dates the uploads
}

// Repairer repairs the objects of one broker's replicas.
type Repairer struct {
	cfg      Config
	sweeper  *sweep.Sweeper
	verifier *verify.Service
	ctx      context.Context
	cancel   context.CancelFunc
	done     sync.WaitGroup

	saving sync.Mutex
	saved  []remotelog.Finding
	// last is the list of bad objects at the previous call of shareBadObjectsWithPeers. acknowledged maps each broker id
	// to the list that the broker last received. Only the shareBadObjectsWithPeers goroutine uses these fields.
	last         []remotelog.Finding
	acknowledged sync.Map
	// tasks and replacements belong to the goroutine that repairs.
	tasks        map[cluster.SegmentID]*task
	replacements map[cluster.TopicPartition]replacement
}

// task is the repair of one object.
type task struct {
	failures int
	due      time.Time
	// blocks says that the last failure would affect the partition's other objects too.
	blocks  bool
	intent  uploadIntent
	timeout upload.AdaptiveTimeout
}

// Open returns a Repairer after loading the known bad objects from disk and from the other brokers (M3).
// It panics without Permit or Expiry.
func Open(cfg Config) *Repairer {
	if cfg.Permit == nil {
		panic("repair: Config needs Permit")
	}
	if cfg.Expiry == nil {
		panic("repair: Config needs Expiry")
	}
	r := &Repairer{cfg: cfg}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.loadFindings()
	peer.Handle(cfg.Mesh, methodExchangeBadObjects, peer.InterBroker, r.handleExchange)
	r.exchangeBadObjectLists(true)
	return r
}

// Start launches the goroutines that report bad objects to other brokers and repair them.
func (r *Repairer) Start(sweeper *sweep.Sweeper, verifier *verify.Service) {
	r.sweeper, r.verifier = sweeper, verifier
	for _, round := range []func(){r.shareBadObjectsWithPeers, r.repairAll} {
		r.done.Go(func() {
			for round(); r.ctx.Err() == nil; round() {
				chans.Sleep(r.ctx, repairPollInterval)
			}
		})
	}
}

// Close cancels a running repair, and saves the findings.
func (r *Repairer) Close(context.Context) error {
	r.cancel()
	r.done.Wait()
	return nil
}

func (r *Repairer) repairAll() {
	tasks, blocked := map[cluster.SegmentID]*task{}, map[cluster.TopicPartition]bool{}
	for _, o := range r.cfg.Remote.Repairable() {
		p, hosted := r.cfg.Replica(o.Partition)
		if !hosted || r.ctx.Err() != nil || p.LocalLogStartOffset() >= o.Segment.End {
			continue
		}
		t := r.tasks[o.Segment.ID]
		if t == nil {
			t = &task{}
			if _, state, ok := r.cfg.Image().Partition(o.Partition); ok && state.Leader != r.cfg.Self {
				t.due = time.Now().
					Add(time.Duration(max(1, slices.Index(state.Replicas, r.cfg.Self))) * followerRepairDelayStep)
			}
		}
		tasks[o.Segment.ID] = t
		if !blocked[o.Partition] && !time.Now().Before(t.due) {
			r.attemptRepair(p, o, t)
		}
		blocked[o.Partition] = blocked[o.Partition] || t.blocks
	}
	r.tasks = tasks
	r.replaceBackups()
}

func (r *Repairer) attemptRepair(p *partition.Partition, o remotelog.BadObject, t *task) {
	err := r.repair(p, o, t)
	if now, _, _ := r.cfg.Catalog.Find(o.Partition, o.Segment.ID); err == nil || !now.Repairable() || r.ctx.Err() != nil {
		t.blocks = false
		return
	}
	cannot := errors.Is(err, errCannotRepair)
	longest := backoffMax + time.Duration(o.Segment.Object.PlainBytes()/retryBytesPerSecond)*time.Second
	r.cfg.Remote.SetUnrepairable(o.Segment.ID, cannot)
	if t.failures == 0 || t.blocks == cannot {
		r.cfg.Logger.Warn("a bad object is not uploaded again yet, so the replica keeps its local segments from there on",
			"topic", p.Topic(), "partition", o.Partition.Partition, "key", o.Key, "error", err)
	}
	t.blocks, t.due = !cannot, time.Now().Add(backoff.Pause(t.failures, repairPollInterval, longest))
	t.failures++
}
