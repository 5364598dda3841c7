package serve

import (
	"context"
	"time"

	"strandline/server/ready"
)

// startController starts a node without the broker role: the metadata plane and the
// admin listener. Its listeners serve other nodes, but no Kafka client.
func (n *Node) startController(ctx context.Context, began time.Time) error {
	for _, part := range []func(context.Context) error{n.openKeys, n.openLogins, n.openMesh, n.openDirectories, n.listen, n.startMetadata, n.followUsers} {
		if err := part(ctx); err != nil {
			return err
		}
	}
	if err := n.meta.Assemble(ctx); err != nil {
		return err
	}
	n.seedUsersLater()
	own := n.cfg.Broker.ControllerEndpoint()
	n.line.Listeners = []string{own.Name + "://" + own.Address()}
	n.line.Data, n.line.Tier, n.line.StartMS = n.cfg.Broker.MetadataLogDir, ready.TierOff, time.Since(began).Milliseconds()
	n.ready.Store(true)
	n.cfg.Logger.Info("controller ready", "node.id", n.line.NodeID, "cluster.id", n.line.ClusterID, "listeners", n.line.Listeners[0],
		"admin", n.line.Admin, "data", n.line.Data, "start_ms", n.line.StartMS)
	return nil
}
