package serve

import (
	"context"
	"errors"

	"strandline/internal/cluster"
	"strandline/metadata/force"
	"strandline/metadata/node"
)

// ForceQuorum is node.Node.ForceQuorum for the stopped node that cfg describes. It binds no port.
func ForceQuorum(ctx context.Context, cfg Config, without []cluster.BrokerID, execute bool) (_ *force.Plan, err error) {
	n, err := newNode(cfg)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, n.closeInTime()) }()
	if err := node.CheckHasMetadata(n.cfg.FS, cfg.Broker.MetadataLogDir); err != nil {
		return nil, withExitCode(err)
	}
	for _, part := range []func(context.Context) error{
		n.openKeyStores, n.openSASL, n.openPeerConnections, n.openDirectories,
	} {
		if err := part(ctx); err != nil {
			return nil, err
		}
	}
	plan, err := n.meta.ForceQuorum(ctx, without, execute)
	return plan, withExitCode(err)
}
