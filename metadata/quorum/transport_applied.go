package quorum

import (
	"io"

	"github.com/hashicorp/raft"
)

func (t *transport) Consumer() <-chan raft.RPC { return t.incoming }

// receive passes the requests of other servers to Raft, without what this server has
// applied (Q8). Heartbeats go through SetHeartbeatHandler instead.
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

// skipApplied shortens a request, or answers it where Raft has nothing left to do.
func (t *transport) skipApplied(rpc raft.RPC) (answered bool) {
	r := t.q.raft
	switch req := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		first, _ := t.q.logs.FirstIndex() // never fails
		dropApplied(req, first, r.AppliedIndex())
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

// dropApplied removes the applied entries from a request. They are committed, so they
// match the leader's without a look at the log, which begins at first.
func dropApplied(req *raft.AppendEntriesRequest, first, applied uint64) {
	previous, count := req.PrevLogEntry, uint64(len(req.Entries))
	if previous > applied || previous == applied && previous >= first {
		return
	}
	// Raft commits up to the end of its log, but entries past the request may be stale.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, previous+count)
	req.Entries = req.Entries[min(applied-previous, count):]
	req.PrevLogEntry, req.PrevLogTerm = 0, 0 // Raft then checks no previous entry
}
