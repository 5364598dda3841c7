package events

import (
	"errors"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"strandline/admin/report"
	"strandline/broker/security/audit"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/event"
	"strandline/internal/expiry"
)

const (
	// tickInterval is how often the counts become events, and how often a failed write is repeated.
	tickInterval   = 10 * time.Second
	expiryInterval = time.Hour
	// closeGrace is what Close leaves the writer for its last lines, such as the error that ends the node.
	closeGrace = 100 * time.Millisecond
)

// StopEpochKey is the attribute of a broker's stop event that has its broker epoch.
const StopEpochKey = "broker_epoch"

var errLowSpace = errors.New("metadata.log.dir is low on space; events need more than disk.reserved.bytes free")

// Recorder keeps the events of one node. It takes them from New on, and writes them from Start on.
// Its methods may be called from several goroutines.
type Recorder struct {
	node    cluster.BrokerID
	folder  folder
	seq     atomic.Uint64
	wake    chan struct{} // capacity 1
	closing chan struct{}
	closed  chan struct{} // the writer has ended
	readers chan struct{} // a semaphore

	mu       sync.Mutex
	queues   [laneCount]queue
	counts   []count
	denials  func() []audit.DenialCount // nil before Start
	writeErr error                      // of the last attempt
	// crashMarks are the events for which marksCrash holds, from CrashWindow before the start on.
	crashMarks []report.Event
}

// Config has what a Recorder needs to write.
type Config struct {
	Clock expiry.Clock
	// ReservedBytes is the space that must stay free.
	ReservedBytes int64
	// DiskFull reports whether the metadata is using up its own reserve.
	DiskFull func() bool
	// FailedLogins and UnloggedChanges return totals that never fall.
	FailedLogins, UnloggedChanges func() int64
	// TakeDenials returns the denials since its last call.
	TakeDenials func() []audit.DenialCount
	// StopEpoch is the broker epoch of the last stop, if the log directories say that it was clean, or NoBrokerEpoch.
	// It reveals a run that could write no event at all.
	StopEpoch cluster.BrokerEpoch
	// OnMissingStop is called on the writer's goroutine, if the events of the last run end without a stop.
	OnMissingStop func()
}

// count is a total whose rises become events.
type count struct {
	total         func() int64
	kind, message string
	recorded      int64
}

// New returns a recorder for a metadata directory. It does not touch fs, which should be outside the disk's watchdog:
// a node must not give up its partitions because its events hang.
func New(fs disk.FS, metadataDir string, node cluster.BrokerID) *Recorder {
	return &Recorder{
		node:    node,
		folder:  folder{fs, path.Join(metadataDir, folderName)},
		wake:    make(chan struct{}, 1),
		closing: make(chan struct{}),
		closed:  make(chan struct{}),
		readers: make(chan struct{}, readersMax),
	}
}

// Start begins to write. Call it at most once, when the directory is locked and known to be this node's.
func (r *Recorder) Start(cfg Config) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts = []count{
		{total: cfg.FailedLogins, kind: event.FailedLogins, message: "logins failed; only the log names their users"},
		{total: cfg.UnloggedChanges, kind: event.Dropped, message: "changes were left out by the audit log's rate limit"},
	}
	r.denials = cfg.TakeDenials
	go r.run(cfg)
}

// Close ends the writer. It waits for closeGrace at most. Call it once, after Start.
func (r *Recorder) Close() {
	close(r.closing)
	grace := time.NewTimer(closeGrace)
	defer grace.Stop()
	select {
	case <-r.closed:
	case <-grace.C:
	}
}

// add queues an event of this node.
func (r *Recorder) add(e report.Event) {
	e.Node = r.node
	stored := storedEvent{Event: e, Seq: r.seq.Add(1)}
	line := stored.encode()
	r.mu.Lock()
	r.queues[laneOf(&e)].push(&stored, line)
	if marksCrash(&e) {
		r.crashMarks = append(r.crashMarks, e)
	}
	r.mu.Unlock()
	r.wakeWriter()
}

func (r *Recorder) wakeWriter() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// addCounts adds an event for each total that has risen, and for each principal that was denied a right.
func (r *Recorder) addCounts() {
	var risen []report.Event
	r.mu.Lock()
	for i := range r.counts {
		c := &r.counts[i]
		if rise := c.total() - c.recorded; rise > 0 {
			c.recorded += rise
			risen = append(risen, report.Event{
				Time:    time.Now(),
				Level:   slog.LevelWarn,
				Kind:    c.kind,
				Message: c.message,
				Attrs:   map[string]string{"count": strconv.FormatInt(rise, 10)},
			})
		}
	}
	if r.denials != nil {
		for _, d := range r.denials() {
			risen = append(risen, denialEvent(d))
		}
	}
	r.mu.Unlock()
	for _, e := range risen {
		r.add(e)
	}
}

// denialEvent has the time and attributes of the first denial's log line, and those of the count.
func denialEvent(d audit.DenialCount) report.Event {
	attrs := map[string]string{
		"count":     strconv.FormatInt(d.Count, 10),
		"principal": d.Caller.Principal,
		"remote":    d.Caller.Remote,
		"listener":  d.Caller.Listener,
		"api":       d.First.API,
		"operation": d.First.Operation,
		"resource":  d.First.Resource,
		"name":      d.First.Name,
		"reason":    d.First.Reason,
		"topics":    strings.Join(d.Topics, ","),
		"group":     d.Group,
	}
	maps.DeleteFunc(attrs, func(_, value string) bool { return value == "" })
	if d.Caller.Console {
		attrs["via"] = "console"
	}
	message := audit.DeniedMessage
	if d.First.ReportOnly {
		message = audit.WouldDenyMessage
		attrs["report_only"] = "true"
	}
	return report.Event{Time: d.Since, Level: slog.LevelWarn, Kind: event.Denied, Message: message, Attrs: attrs}
}

func (r *Recorder) run(cfg Config) {
	defer close(r.closed)
	r.loadCrashMarks()
	if r.folder.lastRunLacksStop(cfg.StopEpoch) || r.neverHadSpace(cfg) {
		cfg.OnMissingStop()
	}
	r.folder.expire(cfg.Clock.Now())
	ticks, expiries := time.NewTicker(tickInterval), time.NewTicker(expiryInterval)
	defer ticks.Stop()
	defer expiries.Stop()
	for {
		last := chans.Closed(r.closing)
		if last {
			r.addCounts()
		}
		more, err := r.writeQueues(cfg)
		r.mu.Lock()
		r.writeErr = err
		r.mu.Unlock()
		if last && !more {
			return
		}
		wake := r.wake
		if err != nil {
			wake = nil // a flood must not repeat the failure for each event
		}
		if more {
			r.wakeWriter()
		}
		select {
		case <-wake:
		case <-ticks.C:
			r.addCounts()
		case <-expiries.C:
			r.folder.expire(cfg.Clock.Now())
		case <-r.closing:
		}
	}
}

// writeQueues writes up to one file of each lane, so that a flood in one does not hold the others back. more says that
// lines are left, and that nothing has failed.
func (r *Recorder) writeQueues(cfg Config) (more bool, failure error) {
	for l := range laneCount {
		r.mu.Lock()
		lines := slices.Clip(r.queues[l].lines)
		r.mu.Unlock()
		if len(lines) == 0 {
			continue
		}
		if err := r.checkSpace(cfg); err != nil {
			return false, err
		}
		n, err := r.folder.write(l, lines, cfg.Clock.Stamp())
		if err != nil {
			failure = err
			continue
		}
		r.mu.Lock()
		r.queues[l].pop(n, l)
		more = more || len(r.queues[l].lines) > 0
		r.mu.Unlock()
	}
	return more && failure == nil, failure
}

func (r *Recorder) checkSpace(cfg Config) error {
	usage, err := r.folder.fs.Usage(path.Dir(r.folder.dir))
	if err == nil && (cfg.DiskFull() || usage.FreeBytes-fileBytesMax < cfg.ReservedBytes) {
		return errLowSpace
	}
	return err
}

// neverHadSpace reports whether an earlier run has left no file, on a disk that is still too full for one.
func (r *Recorder) neverHadSpace(cfg Config) bool {
	if cfg.StopEpoch == cluster.NoBrokerEpoch {
		return false
	}
	files, _ := r.folder.list(clusterLane)
	return len(files) == 0 && errors.Is(r.checkSpace(cfg), errLowSpace)
}
