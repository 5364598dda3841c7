package recovery

import (
	"context"
	"errors"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const methodLogTail = "recovery.log-tail"

var (
	errNoLeader = errors.New("the partition has no leader")
	errFenced   = errors.New("the replica's broker is fenced")
)

// TailQuery asks for a LogTail.
type TailQuery struct {
	cluster.TopicPartition
	// StoreEnd is the remote end offset after the recovery.
	StoreEnd cluster.Offset `json:"storeEnd"`
}

// LogTail describes the end of a replica's local log.
type LogTail struct {
	End cluster.Offset `json:"end"`
	// WrittenMs is when the last record was written. It is 0 if the local log has no records.
	WrittenMs int64 `json:"writtenMs"`
	// Epoch is the leader epoch of the log's last offset below StoreEnd. It is nil if the log has no such offset.
	Epoch *cluster.LeaderEpoch `json:"epoch,omitempty"`
	// Checked is restoreddisks.Guard.WritesAreChecked. Leaders.LogTail sets it only if it holds for the whole ISR.
	Checked bool `json:"checked,omitempty"`
}

// Leaders asks the leaders of partitions, and their followers, about their logs.
type Leaders struct {
	Self  cluster.BrokerID
	Image func() *image.Image
	Mesh  *peer.Mesh
	// OwnTail describes a replica of this broker.
	OwnTail func(TailQuery) (LogTail, error)
}

// RegisterHandler starts answering other brokers.
func (l Leaders) RegisterHandler() {
	peer.Handle(l.Mesh, methodLogTail, peer.InterBroker,
		func(_ context.Context, _ peer.Identity, q TailQuery) (LogTail, error) {
			return l.OwnTail(q)
		})
}

// LogTail implements ServiceConfig.LogTail. For an offline partition, it asks the last leader.
func (l Leaders) LogTail(ctx context.Context, q TailQuery) (LogTail, error) {
	_, p, exists := l.Image().Partition(q.TopicPartition)
	if !exists {
		return LogTail{}, errNoLeader
	}
	leader := p.Leader
	if leader == cluster.NoBroker && len(p.LastKnownELR) > 0 {
		leader = p.LastKnownELR[0]
	}
	return tailOfLeader(leader, p.ISR, func(id cluster.BrokerID) (LogTail, error) { return l.ask(ctx, id, q) })
}

// tailOfLeader asks the followers too, because the leader may have copied an earlier leader's unchecked writes.
func tailOfLeader(
	leader cluster.BrokerID, isr []cluster.BrokerID, ask func(cluster.BrokerID) (LogTail, error),
) (LogTail, error) {
	tail, err := ask(leader)
	for _, id := range isr {
		if err == nil && tail.Checked && id != leader {
			var follower LogTail
			follower, err = ask(id)
			tail.Checked = follower.Checked
		}
	}
	return tail, err
}

// FollowerTail implements ServiceConfig.FollowerTail. A forgotten broker counts as an empty log, so that it blocks no
// recovery. That log is unchecked, because other replicas may have copied its writes.
func (l Leaders) FollowerTail(ctx context.Context, id cluster.BrokerID, q TailQuery) (LogTail, error) {
	switch b, registered := l.Image().Broker(id); {
	case !registered:
		return LogTail{}, nil
	case b.Fenced: // calls to a dead machine would use up the time of the other partitions
		return LogTail{}, errFenced
	}
	return l.ask(ctx, id, q)
}

func (l Leaders) ask(ctx context.Context, id cluster.BrokerID, q TailQuery) (LogTail, error) {
	switch id {
	case cluster.NoBroker:
		return LogTail{}, errNoLeader
	case l.Self:
		return l.OwnTail(q)
	}
	return peer.CallBroker[LogTail](ctx, l.Mesh, id, methodLogTail, q)
}
