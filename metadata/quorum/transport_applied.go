package quorum

import (
	"io"

	"github.com/hashicorp/raft"
)

func (t *transport) Consumer() <-chan raft.RPC { return t.incoming }

// receive passes incoming requests to Raft, after removing the entries and snapshots that this server
// has already applied (Q8). Heartbeats go through SetHeartbeatHandler instead.
func (t *transport) receive() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			if t.skipApplied(rpc) {
				continue
			}
			select {
			case t.incoming <- rpc:
			case <-t.q.stop:
				return
			}
		case <-t.q.stop:
			return
		}
	}
}

// skipApplied removes already applied entries from a request. If nothing is left for Raft to do, it answers the request
// itself.
func (t *transport) skipApplied(rpc raft.RPC) (answered bool) {
	r := t.q.raft
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		first, _ := t.q.logs.FirstIndex() // never fails
		dropAppliedEntries(req, first, r.AppliedIndex())
	case *raft.InstallSnapshotRequest:
		// Raft itself rejects the leader of an earlier term.
		if term := r.CurrentTerm(); req.Term >= term && req.LastLogIndex <= r.AppliedIndex() {
			_, err := io.Copy(io.Discard, rpc.Reader)
			rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: err == nil}, err)
			return true
		}
	}
	return false
}

// dropAppliedEntries removes already applied entries from a request. They are committed, so they must match
// the leader's and need no comparison with the local log. first is the local log's first index.
func dropAppliedEntries(req *raft.AppendEntriesRequest, first, applied uint64) {
	previous, count := req.PrevLogEntry, uint64(len(req.Entries))
	if previous > applied || (previous == applied && previous >= first) {
		return
	}
	// Cap the commit index at the request's last entry. Otherwise Raft could commit later local entries, which may be
	// stale.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, previous+count)
	req.Entries = req.Entries[min(applied-previous, count):]
	req.PrevLogEntry, req.PrevLogTerm = 0, 0 // Raft then checks no previous entry
}
