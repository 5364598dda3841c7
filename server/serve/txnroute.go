package serve

import (
	"context"
	"errors"

	"strandline/broker/partition"
	"strandline/broker/replicas"
	"strandline/broker/txnroute"
	"strandline/internal/cluster"
)

// startTransactionRouter connects transaction coordinators and partition leaders. It runs before
// the coordinators that use it.
func (n *Node) startTransactionRouter(context.Context) error {
	n.router = txnroute.New(txnroute.Config{
		Self:     cluster.BrokerID(n.cfg.Broker.NodeID),
		Watch:    n.meta,
		Logs:     txnMarkerAppender{n},
		Mesh:     n.mesh,
		LimitHit: n.metrics.LimitHit,
		Logger:   n.cfg.Logger,
	})
	n.onClose("calls of transactions", func(context.Context) error { return n.router.Close() })
	return nil
}

// txnMarkerAppender implements txnroute.Logs.
type txnMarkerAppender struct{ n *Node }

func (t txnMarkerAppender) AppendMarker(
	tp cluster.TopicPartition, epoch cluster.LeaderEpoch, m txnroute.Marker,
) (txnroute.Ack, error) {
	if t.n.registered.Load() == nil { // the replicas may not be open yet
		return nil, partition.ErrNotLeader
	}
	p, err := t.n.replicas.Get(tp)
	if errors.Is(err, replicas.ErrOffline) {
		return nil, partition.ErrStorage
	} else if err != nil {
		return nil, partition.ErrNotLeader
	}
	req := partition.Marker{
		ProducerID:       m.ProducerID,
		ProducerEpoch:    m.ProducerEpoch,
		CoordinatorEpoch: m.CoordinatorEpoch,
		Commit:           m.Commit,
		TxnVersion:       m.Version,
	}.Request(t.n.cfg.Now().UnixMilli())
	req.CurrentLeaderEpoch = epoch
	_, ack, err := p.Append(req)
	if ack == nil {
		return nil, err
	}
	return ack, nil
}
