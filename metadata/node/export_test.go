package node

import (
	"context"
	"errors"
	"os"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/longestlog"
	"strandline/metadata/quorum"
	"strandline/metadata/state"
)

// CloseWhole closes a failed node whose stores still work. Close would leave their
// goroutines running, which a synctest bubble does not allow.
func (n *Node) CloseWhole() {
	n.closeOnce.Do(func() {
		n.StopForwarding()
		n.live.cancel()
		n.closeMembers()
		n.loop.close()
		n.closeErr = errors.Join(n.closeStores(), n.dir.lock.Close())
		n.live.wg.Wait()
	})
}

// DirectoryID is the id of metadata.log.dir.
func (n *Node) DirectoryID() cluster.DirectoryID { return n.dir.DirectoryID }

// Raft and Counts show the figures of the node's parts.
func (n *Node) Raft() quorum.Status  { return n.quorum.Status() }
func (n *Node) Counts() state.Counts { return n.state.Counts() }

// Snapshot takes now the snapshot that the quorum would take at its limits.
func (n *Node) Snapshot() error { return n.quorum.Snapshot() }

// TriggerElectionOn makes another voter start an election.
func (n *Node) TriggerElectionOn(id cluster.BrokerID) error {
	return n.quorum.TriggerElectionOn(n.voterServers()[id])
}

// QueryLogs asks a broker about its logs, as the controller does.
func (n *Node) QueryLogs(ctx context.Context, q longestlog.Query) []longestlog.Answer {
	return n.queryLogs(ctx, q)
}

// DialRaft opens and closes a Raft stream to a voter.
func (n *Node) DialRaft(id cluster.BrokerID) error {
	c, err := n.members.streams.dial(n.voterServers()[id])
	if err != nil {
		return err
	}
	return c.Close()
}

// KeepsRaftStreamTo reports whether another node leaves a Raft stream from this one open.
func (n *Node) KeepsRaftStreamTo(ctx context.Context, to peer.Endpoint) bool {
	c, _, _, err := n.openRaftStreamAndReadHistory(ctx, to)
	if err != nil {
		return false
	}
	defer func() { _ = c.Close() }()
	_ = c.SetReadDeadline(time.Now().Add(time.Second))
	_, err = c.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}
