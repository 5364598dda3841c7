package serve

import (
	"context"

	"strandline/broker/txn"
	"strandline/broker/txnage"
	"strandline/broker/txncoord"
	"strandline/internal/cluster"
	"strandline/server/status/metrics"
)

// startTransactions creates the transaction coordinator. It must exist before the
// replicas open, because they notify it.
func (n *Node) startTransactions(context.Context) error {
	n.transactions = txncoord.New(txncoord.Config{
		Node:          cluster.BrokerID(n.cfg.Broker.NodeID),
		Transactions:  n.cfg.Broker.Transactions,
		Views:         n.views,
		Markers:       n.router,
		Image:         n.meta.Image,
		Leads:         n.holdsLeadershipLease,
		NewProducerID: func(ctx context.Context) (cluster.ProducerID, error) { return n.handler.NewProducerID(ctx) },
		Now:           n.cfg.Now,
		Expiry:        n.meta.Clock(),
		Hook:          n.cfg.Hook,
		LimitHit:      n.metrics.LimitHit,
		Logger:        n.cfg.Logger,
	})
	n.coordinated[txn.Topic] = n.transactions.Runtime()
	n.router.SetCoordinator(n.transactions)
	n.status.TxnAges = txnage.New(txnage.Config{
		Mesh:        n.mesh,
		Image:       n.meta.Image,
		Coordinated: n.transactions.Ages,
		Now:         n.cfg.Now,
	})
	n.onClose("transactions", n.closeTransactions)
	n.registry.MustRegister(metrics.Transactions(n.transactions))
	return nil
}

func (n *Node) closeTransactions(context.Context) error { return n.transactions.Close() }

// holdsLeadershipLease reports whether this broker's leadership lease is valid, so that no other broker can be leading
// tp.
func (n *Node) holdsLeadershipLease(tp cluster.TopicPartition) bool {
	l := n.registered.Load()
	return l != nil && (!n.cfg.Broker.CanFormCluster() || l.Leads(tp))
}
