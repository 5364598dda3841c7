package serve

import (
	"context"

	"strandline/broker/cuts"
	"strandline/broker/partition"
)

// startCuts starts a leader's work after elections that may have lost records.
func (n *Node) startCuts(context.Context) error {
	service := cuts.Start(cuts.Config{
		Mesh:        n.mesh,
		Metadata:    n.meta,
		Replica:     replicaLookupAs(n, func(p *partition.Partition) cuts.Replica { return p }),
		Coordinator: n.transactions,
		Leads:       n.holdsLeadershipLease,
		Logger:      n.cfg.Logger,
	})
	n.status.Cuts = service
	n.groups.MarkStarted()
	n.onClose("work after cuts", func(context.Context) error {
		service.Close()
		return nil
	})
	return nil
}
