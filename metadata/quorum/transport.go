package quorum

import (
	"io"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"strandline/internal/disk"
)

const (
	// requestTimeout bounds the wait for another server's answer.
	requestTimeout = 5 * time.Second
	// reachabilityPollInterval is how often a failed request checks whether its server is reachable again.
	reachabilityPollInterval = 50 * time.Millisecond
	// logUnreachableAfter is how long a server must be unreachable before a warning is logged.
	logUnreachableAfter = 2 * time.Second
	logRepeatInterval   = 5 * time.Minute
	// maxIdleAppendEntriesDelay bounds the delay of an AppendEntries request that tells its follower nothing new.
	maxIdleAppendEntriesDelay = 400 * time.Millisecond
)

// Progress is what the leader has learned about another server in its term.
type Progress struct {
	Match    uint64    // index of the last entry that the server is known to have
	Contact  time.Time // when the server last answered
	CaughtUp time.Time // when the server last had every committed entry
	Failing  bool      // the last request got no answer
}

type followerState struct {
	Progress
	knownCommit uint64 // the commit index that the server is known to have
	reportAt    time.Time
	reported    bool
}

// transport wraps Raft's network transport and records each server's replication progress. A request to an unreachable
// server blocks until a heartbeat to it succeeds, instead of failing. A failure would make Raft back off for up to 10
// s, which would delay the server's catch-up when it returns. To Raft, blocked and delayed requests look like a slow
// network.
type transport struct {
	*raft.NetworkTransport
	q *Quorum
	// started is closed once q.raft is set.
	started chan struct{}
	// closed is closed by Close.
	closed  chan struct{}
	closing sync.Once
	// incoming carries requests from receive to Raft.
	incoming chan raft.RPC
	// heartbeats is read-locked while a heartbeat is handled, which may write to the log store.
	heartbeats disk.RWMutex

	mu      sync.Mutex
	term    uint64
	servers map[raft.ServerID]followerState
}

func newTransport(q *Quorum) *transport {
	return &transport{
		q:        q,
		started:  make(chan struct{}),
		closed:   make(chan struct{}),
		incoming: make(chan raft.RPC),
		servers:  map[raft.ServerID]followerState{},
		NetworkTransport: raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
			Stream:                  raftStreamLayer{StreamLayer: q.cfg.Streams, id: q.cfg.ID},
			Logger:                  newRaftLogger(q.log, &q.quiet),
			MaxPool:                 pooledConnsMax,
			Timeout:                 requestTimeout,
			MsgpackUseNewTimeFormat: true,
			MaxRPCsInFlight:         1, // pipelining would bypass this transport's AppendEntries
		}),
	}
}

// AppendEntries implements raft.Transport, as do the other exported methods.
func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	last := req.PrevLogEntry + uint64(len(req.Entries)) // 0 in a heartbeat
	t.delayIdleAppendEntries(id, req)
	for {
		err := t.NetworkTransport.AppendEntries(id, to, req, resp)
		var match uint64
		if err == nil && resp.Success {
			match = last
		}
		t.recordProgress(id, req, match, err)
		if err == nil || last == 0 || !t.awaitReachable(id, req.Term) {
			return err
		}
	}
}

func (t *transport) InstallSnapshot(
	id raft.ServerID,
	to raft.ServerAddress,
	req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	err := t.NetworkTransport.InstallSnapshot(id, to, req, resp, data)
	if err != nil {
		t.awaitReachable(id, req.Term) // Raft then sends its newest snapshot
	}
	return err
}

func (t *transport) Close() error {
	t.closing.Do(func() { close(t.closed) })
	return t.NetworkTransport.Close()
}

// delayIdleAppendEntries delays an AppendEntries request that only repeats the commit index, until the leader starts
// storing a new entry or maxIdleAppendEntriesDelay passes. The request's round trip then overlaps that disk write. Raft
// sends these requests every Timers.Commit, and they would be half of an idle quorum's traffic. Heartbeats are never
// delayed.
func (t *transport) delayIdleAppendEntries(id raft.ServerID, req *raft.AppendEntriesRequest) {
	t.mu.Lock()
	s, term := t.servers[id], t.term
	t.mu.Unlock()
	if len(req.Entries) > 0 || req.PrevLogEntry == 0 || req.Term != term || s.Failing ||
		s.knownCommit < req.PrevLogEntry {
		return
	}
	if end := t.q.logs.end.Load(); end.index == req.PrevLogEntry {
		select {
		case <-end.passed:
		case <-t.closed:
		case <-time.After(maxIdleAppendEntriesDelay):
		}
	}
}

// awaitReachable waits until a server responds again. It returns false if this node stops being the leader of term, or
// the server is removed from the quorum.
func (t *transport) awaitReachable(id raft.ServerID, term uint64) bool {
	<-t.started
	r := t.q.raft
	for r.State() == raft.Leader && r.CurrentTerm() == term &&
		slices.ContainsFunc(r.GetConfiguration().Configuration().Servers, func(s raft.Server) bool { return s.ID == id }) {
		time.Sleep(reachabilityPollInterval)
		if !t.q.Progress(string(id)).Failing {
			return true
		}
	}
	return false
}

func (t *transport) recordProgress(id raft.ServerID, req *raft.AppendEntriesRequest, match uint64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if req.Term < t.term {
		return
	}
	if req.Term > t.term {
		t.term = req.Term
		clear(t.servers)
	}
	s, now := t.servers[id], time.Now()
	switch {
	case err == nil:
		if s.reported {
			t.q.log.Info("a member of the metadata quorum answers again", "server", id)
		}
		s.Contact = now
		s.Match = max(s.Match, match)
		s.Failing = false
		s.reported = false
		if match > 0 && match >= req.LeaderCommitIndex {
			s.CaughtUp, s.knownCommit = now, req.LeaderCommitIndex
		}
	case !s.Failing:
		s.Failing = true
		s.reportAt = now.Add(logUnreachableAfter)
		s.knownCommit = 0
	case now.After(s.reportAt):
		t.q.log.Warn("a member of the metadata quorum does not answer", "server", id, "err", err)
		s.reported, s.reportAt = true, now.Add(logRepeatInterval)
	}
	t.servers[id] = s
}

// Progress returns what this node, as the leader, knows about another server.
func (q *Quorum) Progress(id string) Progress {
	t := q.transport
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.term != q.raft.CurrentTerm() {
		return Progress{}
	}
	return t.servers[raft.ServerID(id)].Progress
}
