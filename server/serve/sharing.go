package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/node"
	"strandline/metadata/request"
	"strandline/tiering/location"
)

func (n *Node) clustered() bool { return n.meta.Image().Clustered() }

// openStoreBeforeJoin opens the store of a cluster's broker before it joins, so that the
// controller can compare the stores first.
func (n *Node) openStoreBeforeJoin(ctx context.Context) error {
	if !n.cfg.Broker.MayCluster() || !n.cfg.Broker.HasRole(config.RoleBroker) {
		return nil
	}
	return n.openStore(ctx)
}

// checkJoiningNodeObjectStore compares a joining node's object store with the controller's. A controller
// without the broker role has no store, and leaves the check to the joining broker's start.
func (n *Node) checkJoiningNodeObjectStore(ctx context.Context, joiner request.Node) error {
	if n.location == nil || !slices.Contains(joiner.Roles, config.RoleBroker) {
		return nil
	}
	err := n.location.CheckJoin(ctx, peer.Endpoint{Node: joiner.ID, Address: joiner.Address})
	if errors.Is(err, location.ErrSharingUnproved) {
		return fmt.Errorf("%w: %w", node.ErrCannotJoinYet, err)
	}
	return err
}

// tierCheckingSubmitter submits clients' requests to the controller, with what it needs to check tier changes.
type tierCheckingSubmitter struct{ n *Node }

func (t tierCheckingSubmitter) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	return t.n.meta.Submit(ctx, t.n.status.WithLocalStarts(ctx, t.n.location.RestrictTiering(ctx, req)))
}
