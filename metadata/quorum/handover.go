package quorum

import (
	"time"

	"github.com/hashicorp/raft"
)

// Term returns Raft's current term.
func (q *Quorum) Term() uint64 { return q.raft.CurrentTerm() }

// LastIndex returns the index of the last entry in this server's log.
func (q *Quorum) LastIndex() uint64 { return q.raft.LastIndex() }

// HasSingleMember reports whether the quorum has a single member.
func (q *Quorum) HasSingleMember() bool {
	return len(q.raft.GetConfiguration().Configuration().Servers) == 1
}

// LastLeaderContact returns an upper bound on when this server last heard from another leader, or zero
// if it has not since startup.
func (q *Quorum) LastLeaderContact() time.Time { return q.raft.LastContact() }

// HandOver makes another voter the leader. It takes two election timeouts at most.
func (q *Quorum) HandOver(id string) error {
	return translateRaftError(q.raft.LeadershipTransferToServer(raft.ServerID(id), raft.ServerAddress(id)).Error())
}

// TriggerElectionOn sends TimeoutNow to another voter, which starts an election at once, as in a leadership transfer.
// The other voters grant their votes even if they still have a leader.
func (q *Quorum) TriggerElectionOn(serverID string) error {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(q.cfg.ID), Addr: []byte(q.cfg.ID)}
	return q.transport.TimeoutNow(raft.ServerID(serverID), raft.ServerAddress(serverID),
		&raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{})
}
