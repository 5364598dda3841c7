package quorum

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"strandline/internal/disk"
	"strandline/metadata/store"
)

// Server is a member of the quorum.
type Server struct {
	ID    string
	Voter bool
}

// Timers holds Raft's timeouts.
type Timers struct {
	Heartbeat time.Duration // silence of the leader before an election
	Election  time.Duration // initial election timeout, if above Heartbeat; see electionBackoff
	Lease     time.Duration // a leader without a majority steps down after this time
	Commit    time.Duration // interval at which the leader sends its commit index
}

// RaftLogLimits bound the Raft log.
type RaftLogLimits struct {
	// A snapshot is taken once the log has grown by this many bytes or entries since the last one.
	SnapshotBytes   int64
	SnapshotEntries int
	// At most this many bytes and entries are kept after a snapshot, for followers that lag.
	TrailingBytes   int64
	TrailingEntries int
}

// The defaults of Config.Timers and Config.Limits.
var (
	// Raft sends a heartbeat every 50 to 100 ms, so these timers outlast a stall of 400 ms on a busy machine.
	DefaultTimers = Timers{
		Heartbeat: 500 * time.Millisecond, Election: 500 * time.Millisecond,
		Lease: 500 * time.Millisecond, Commit: 25 * time.Millisecond,
	}
	DefaultRaftLogLimits = RaftLogLimits{
		SnapshotBytes: 8 << 20, SnapshotEntries: 8192,
		TrailingBytes: 2 << 20, TrailingEntries: 1024,
	}
)

// TimersFor returns the timers with which a leader and its followers outlast each other's silence for timeout. They are
// never shorter than DefaultTimers.
func TimersFor(timeout time.Duration) Timers {
	t := DefaultTimers
	t.Heartbeat = max(t.Heartbeat, timeout)
	t.Lease = max(t.Lease, timeout)
	return t
}

// soleVoterTimeoutExtra is added to a sole voter's initial timeouts, so that they can be lowered after
// startup. Lowering them wakes Raft's follower loop, which then starts an election immediately.
const soleVoterTimeoutExtra = time.Millisecond

// Config configures a Quorum.
type Config struct {
	FS      disk.FS
	Dir     string // the node's metadata directory
	ID      string // this server's Raft id; never reused with another metadata directory
	Machine Machine
	Streams StreamLayer // nil means NoPeers()
	Logger  *slog.Logger
	Fatal   func(err error) // called when the store fails; see store.Config.Fatal
	Timers  Timers          // the zero value means DefaultTimers
	Limits  RaftLogLimits   // the zero value means DefaultRaftLogLimits
}

// Leadership says whether this node leads.
type Leadership struct {
	Leader bool
	Term   uint64 // the Raft term, if Leader is set
	// Count rises with every change of leadership, so that a watcher misses none.
	Count uint64
}

// Quorum is this node's Raft server in the metadata quorum. All methods may be called from
// several goroutines, apart from Open, Bootstrap and Start, which come in that order. ReadLog and Force
// take the place of Start.
type Quorum struct {
	cfg    Config
	log    *slog.Logger
	db     *store.DB
	logs   *logStore
	snaps  *snapshotStore
	stored uint64 // the highest index found at Open

	raft       *raft.Raft
	transport  *transport
	quiet      atomic.Bool   // lowers the level of Raft's log lines
	notify     chan bool     // Raft reports changes of leadership here
	due        chan struct{} // a snapshot is due
	stop       chan struct{}
	done       sync.WaitGroup
	waitsEnded chan struct{} // closed by StopWaiting
	endWaits   sync.Once
	close      sync.Once
	closeErr   error
	backoff    electionBackoff
	leaderHint atomic.Pointer[leaderHint] // written under mu

	mu         sync.Mutex
	leadership Leadership
	changed    chan struct{} // closed when this node gains or loses leadership
	elected    chan struct{} // closed when the leader changes
}

// Open opens the Raft log and the snapshots. If the Machine is older than the newest snapshot, Open restores it (Q3).
func Open(cfg Config) (*Quorum, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Streams == nil {
		cfg.Streams = NoPeers()
	}
	if cfg.Timers == (Timers{}) {
		cfg.Timers = DefaultTimers
	}
	if cfg.Limits == (RaftLogLimits{}) {
		cfg.Limits = DefaultRaftLogLimits
	}
	q := &Quorum{
		cfg:        cfg,
		log:        cfg.Logger,
		notify:     make(chan bool, 1),
		due:        make(chan struct{}, 1),
		stop:       make(chan struct{}),
		waitsEnded: make(chan struct{}),
		changed:    make(chan struct{}),
		elected:    make(chan struct{}),
	}
	db, err := store.Open(store.Config{
		FS:         cfg.FS,
		Dir:        LogDir(cfg.Dir),
		Logger:     cfg.Logger,
		Fatal:      cfg.Fatal,
		CacheBytes: 2 << 20,
	})
	if err != nil {
		return nil, err
	}
	q.db = db
	if err := q.open(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return q, nil
}

func (q *Quorum) open() (err error) {
	if q.logs, err = newLogStore(q.db, q.cfg.Limits, q.due); err != nil {
		return fmt.Errorf("reading the raft log: %w", err)
	}
	if q.snaps, err = openSnapshots(q.cfg.FS, path.Join(q.cfg.Dir, "snapshots"), q.log); err != nil {
		return fmt.Errorf("reading the metadata snapshots: %w", err)
	}
	id, meta, ok, err := q.snaps.newest()
	if err != nil {
		return fmt.Errorf("reading the newest metadata snapshot: %w", err)
	}
	if ok && q.cfg.Machine.Applied() < meta.Applied {
		q.log.Info("restoring the metadata state from a snapshot",
			"snapshot", id, "applied", q.cfg.Machine.Applied(), "snapshot.applied", meta.Applied)
		if err := q.cfg.Machine.Restore(q.snaps.checkpointDir(id)); err != nil {
			return fmt.Errorf("restoring metadata snapshot %s: %w", id, err)
		}
	}
	// Q3: a snapshot must cover the trimmed entries, even if the state has them. Raft reads its membership from the
	// snapshot and every later entry, and panics if one is missing.
	if first := q.logs.first; first > meta.Index+1 {
		return &CorruptError{Name: q.snaps.dir, Cause: fmt.Errorf(
			"the log begins at %d, but the snapshot of the entries before that is missing", first)}
	}
	// Every applied command was first made durable in the log, so a log that ends before the applied index has lost
	// entries, and Raft would reuse their indexes. The exception is a snapshot received from the leader, which may
	// contain commands that have not reached this log yet.
	last := max(q.logs.last, meta.Index)
	q.stored = max(last, q.cfg.Machine.Applied())
	if last > 0 && last < q.cfg.Machine.Applied() && !meta.Received {
		return &CorruptError{Name: LogDir(q.cfg.Dir), Cause: fmt.Errorf(
			"the log ends at %d, but the state is of index %d: restore the directory from a backup",
			last, q.cfg.Machine.Applied())}
	}
	q.snaps.received = q.logs.resetLogToSnapshot
	if meta.Received { // the node may have stopped between storing the snapshot and restarting the log
		if err := q.logs.resetLogToSnapshot(meta.Index, meta.Term); err != nil {
			return err
		}
	}
	return q.applyForcedEntries()
}

// HighestIndexAtOpen is the highest index that Open found in log, snapshot or state.
func (q *Quorum) HighestIndexAtOpen() uint64 { return q.stored }

// Empty reports whether this server never was part of a quorum.
func (q *Quorum) Empty() (bool, error) {
	_, _, snapshot, err := q.snaps.newest()
	return q.logs.last == 0 && !snapshot, err
}

// Bootstrap writes the initial Raft membership. It fails if this server already has Raft state.
func (q *Quorum) Bootstrap(servers []Server) error {
	empty, err := q.Empty()
	if err != nil {
		return err
	}
	if !empty {
		return fmt.Errorf("metadata quorum in %s was bootstrapped before", q.cfg.Dir)
	}
	return q.logs.bootstrap(raft.EncodeConfiguration(configuration(servers)))
}

func configuration(servers []Server) raft.Configuration {
	var c raft.Configuration
	for _, s := range servers {
		server := raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.ID), Suffrage: raft.Nonvoter}
		if s.Voter {
			server.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, server)
	}
	return c
}

func (q *Quorum) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(q.cfg.ID)
	c.HeartbeatTimeout = q.cfg.Timers.Heartbeat + soleVoterTimeoutExtra
	c.ElectionTimeout = max(q.cfg.Timers.Election+soleVoterTimeoutExtra, c.HeartbeatTimeout)
	c.LeaderLeaseTimeout = q.cfg.Timers.Lease
	c.CommitTimeout = q.cfg.Timers.Commit
	c.BatchApplyCh = true // Q9
	c.MaxAppendEntries = BatchEntries
	c.NoSnapshotRestoreOnStart = true
	c.NoLegacyTelemetry = true
	c.ShutdownOnRemove = false
	c.NotifyCh = q.notify
	c.Logger = newRaftLogger(q.log, &q.quiet)
	// Raft's own trigger is off: runLeadershipAndSnapshots takes the snapshots, and also counts bytes.
	c.SnapshotThreshold = math.MaxUint64
	c.SnapshotInterval = 24 * time.Hour
	c.TrailingLogs = uint64(q.cfg.Limits.TrailingEntries)
	return c
}

// Start starts Raft. A lone voter leads within milliseconds.
func (q *Quorum) Start() error {
	transport := newTransport(q)
	q.transport = transport
	r, err := raft.NewRaft(q.raftConfig(), &fsm{machine: q.cfg.Machine}, q.logs, q.logs, q.snaps, transport)
	if err != nil {
		return errors.Join(fmt.Errorf("starting the metadata quorum: %w", err), transport.Close())
	}
	q.raft = r
	close(transport.started)
	r.RegisterObserver(raft.NewObserver(nil, false, q.observe))
	q.done.Go(transport.receive)
	q.done.Go(q.runLeadershipAndSnapshots)
	servers, err := q.Servers()
	if err != nil {
		return err
	}
	if len(servers) == 1 && servers[0].Voter && servers[0].ID == q.cfg.ID {
		q.quiet.Store(true) // the coming election is expected
		return q.reloadConfig(uint64(q.cfg.Limits.TrailingEntries))
	}
	return nil
}

// reloadConfig applies the current timeouts to Raft, and sets how many log entries it keeps after a snapshot.
func (q *Quorum) reloadConfig(trailingLogEntries uint64) error {
	q.backoff.Lock()
	defer q.backoff.Unlock()
	c := q.reloadableConfigLocked()
	c.TrailingLogs = trailingLogEntries
	return q.raft.ReloadConfig(c)
}

// runLeadershipAndSnapshots keeps Leadership up to date and takes snapshots.
func (q *Quorum) runLeadershipAndSnapshots() {
	var snapshots sync.WaitGroup
	defer snapshots.Wait()
	busy := make(chan struct{}, 1)
	for {
		select {
		case leader := <-q.notify:
			q.setLeadership(leader)
		case <-q.due:
			select {
			case busy <- struct{}{}:
				snapshots.Go(func() {
					defer func() { <-busy }()
					if err := q.Snapshot(); err != nil && !errors.Is(err, raft.ErrRaftShutdown) {
						q.log.Error("metadata snapshot failed", "err", err)
					}
				})
			default: // a snapshot is being taken; the next entry asks again
			}
		case <-q.stop:
			return
		}
	}
}

func (q *Quorum) setLeadership(leader bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.leadership = Leadership{Leader: leader, Count: q.leadership.Count + 1}
	if leader {
		q.leadership.Term = q.raft.CurrentTerm()
	}
	close(q.changed)
	q.changed = make(chan struct{})
}

// Leadership returns whether this node leads, and a channel that is closed when that changes.
func (q *Quorum) Leadership() (Leadership, <-chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.leadership, q.changed
}

// Leader returns the id of the server that leads, "" where none is known.
func (q *Quorum) Leader() string {
	if h := q.leaderHint.Load(); h != nil && h.term > q.raft.CurrentTerm() && time.Since(h.at) < leaderHintTTL {
		return h.id
	}
	_, id := q.raft.LeaderWithID()
	return string(id)
}

// LeaderChanged returns a channel that is closed when Leader changes. Take it before
// reading Leader.
func (q *Quorum) LeaderChanged() <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.elected
}

// observe handles Raft's leader change notifications. It is registered as the observer's filter and always returns
// false, because a filter sees every notification, whereas the observer's channel drops them when it is full.
func (q *Quorum) observe(o *raft.Observation) bool {
	if seen, ok := o.Data.(raft.LeaderObservation); ok {
		if seen.LeaderID != "" {
			q.resetElectionBackoff()
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		q.leaderChangedLocked()
	}
	return false
}

func (q *Quorum) leaderChangedLocked() {
	close(q.elected)
	q.elected = make(chan struct{})
}

// Servers returns the members.
func (q *Quorum) Servers() ([]Server, error) {
	f := q.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return nil, translateRaftError(err)
	}
	return serversOf(f.Configuration()), nil
}

func serversOf(c raft.Configuration) (servers []Server) {
	for _, s := range c.Servers {
		servers = append(servers, Server{ID: string(s.ID), Voter: s.Suffrage == raft.Voter})
	}
	return servers
}

// Snapshot takes a snapshot now and shortens the log.
func (q *Quorum) Snapshot() error {
	if err := q.reloadConfig(q.logs.beginSnapshot()); err != nil {
		return err
	}
	err := q.raft.Snapshot().Error()
	// Raft declines to snapshot while a membership change is unapplied. That error has no sentinel, so match its text.
	if errors.Is(err, raft.ErrNothingNewToSnapshot) ||
		(err != nil && strings.HasPrefix(err.Error(), "cannot take snapshot now")) {
		return nil
	}
	return err
}

// AddObserver adds a server that gets every change but does not vote.
func (q *Quorum) AddObserver(id string) error {
	q.quiet.Store(false)
	return translateRaftError(q.raft.AddNonvoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0).Error())
}

// AddVoter makes a server vote.
func (q *Quorum) AddVoter(id string) error {
	q.quiet.Store(false)
	return translateRaftError(q.raft.AddVoter(raft.ServerID(id), raft.ServerAddress(id), 0, 0).Error())
}

// Demote makes a voter an observer. A leader that demotes itself steps down.
func (q *Quorum) Demote(id string) error {
	return translateRaftError(q.raft.DemoteVoter(raft.ServerID(id), 0, 0).Error())
}

// Remove takes a server out of the quorum.
func (q *Quorum) Remove(id string) error {
	return translateRaftError(q.raft.RemoveServer(raft.ServerID(id), 0, 0).Error())
}

// Status is a summary of this server's Raft state, for display to operators.
type Status struct {
	State     string // Leader, Follower, ...
	Leader    string // id of the leader
	Term      uint64
	LastIndex uint64
	Committed uint64
	Applied   uint64
}

// Status returns this server's Raft state and indexes.
func (q *Quorum) Status() Status {
	return Status{
		State:     q.raft.State().String(),
		Leader:    q.Leader(),
		Term:      q.raft.CurrentTerm(),
		LastIndex: q.raft.LastIndex(),
		Committed: q.raft.CommitIndex(),
		Applied:   q.raft.AppliedIndex(),
	}
}

// Close stops Raft and closes the files. Unanswered proposals fail with ErrOutcomeUnknown. A
// second Close returns the same result.
func (q *Quorum) Close() error {
	q.close.Do(func() {
		var err error
		if q.raft != nil {
			// Raft stops first, because its main loop may be blocked on reporting a change of leadership. Closing the
			// transport ends Raft's calls to servers that do not answer.
			stopped := q.raft.Shutdown()
			err = errors.Join(q.transport.Close(), stopped.Error())
			q.transport.drainHeartbeats()
		}
		q.StopWaiting()
		close(q.stop)
		q.done.Wait()
		q.closeErr = errors.Join(err, q.db.Close())
	})
	return q.closeErr
}

// Abandon takes the place of Close after a store has failed. It stops Raft without
// waiting for it, and leaves the files open.
func (q *Quorum) Abandon() {
	q.close.Do(func() {
		if q.raft != nil {
			q.raft.Shutdown()
			q.closeErr = q.transport.Close()
		}
		q.StopWaiting()
		close(q.stop)
	})
}

// LogDir returns the folder of the Raft log within Config.Dir.
func LogDir(dir string) string { return path.Join(dir, "raft") }
