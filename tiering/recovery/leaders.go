package recovery

import (
	"context"
	"errors"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const methodLogTail = "recovery.log-tail"

var errNoLeader = errors.New("the partition has no leader")

// LogTail describes the end of a replica's local log.
type LogTail struct {
	End cluster.Offset `json:"end"`
	// WrittenMs is when the last record was written. It is 0 if the local log has no records.
	WrittenMs int64 `json:"writtenMs"`
}

// Leaders asks the leaders of partitions about their logs.
type Leaders struct {
	Self  cluster.BrokerID
	Image func() *image.Image
	Mesh  *peer.Mesh
	// OwnTail describes a replica of this broker.
	OwnTail func(cluster.TopicPartition) (LogTail, error)
}

// RegisterHandler starts answering other brokers.
func (l Leaders) RegisterHandler() {
	peer.Handle(l.Mesh, methodLogTail, peer.InterBroker,
		func(_ context.Context, _ peer.Identity, tp cluster.TopicPartition) (LogTail, error) {
			return l.OwnTail(tp)
		})
}

// LogTail implements ServiceConfig.LogTail. For an offline partition, it asks the last leader.
func (l Leaders) LogTail(ctx context.Context, tp cluster.TopicPartition) (LogTail, error) {
	_, p, exists := l.Image().Partition(tp)
	if !exists {
		return LogTail{}, errNoLeader
	}
	leader := p.Leader
	if leader == cluster.NoBroker && len(p.LastKnownELR) > 0 {
		leader = p.LastKnownELR[0]
	}
	switch leader {
	case cluster.NoBroker:
		return LogTail{}, errNoLeader
	case l.Self:
		return l.OwnTail(tp)
	}
	return peer.CallBroker[LogTail](ctx, l.Mesh, leader, methodLogTail, tp)
}
