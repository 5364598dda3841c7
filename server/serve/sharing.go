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

// openStoreBeforeJoin opens the object store before the broker joins a cluster, so that the controller can first check
// that both use the same store.
func (n *Node) openStoreBeforeJoin(ctx context.Context) error {
	if !n.cfg.Broker.CanFormCluster() || !n.cfg.Broker.HasRole(config.RoleBroker) {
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

// tierCheckingSubmitter submits client requests to the controller. It adds the data that the controller needs to
// validate a change to a topic's tiering.
type tierCheckingSubmitter struct{ n *Node }

func (t tierCheckingSubmitter) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	req, err := t.n.location.RestrictTiering(ctx, req)
	if err != nil {
		return nil, err
	}
	return t.n.meta.Submit(ctx, t.n.status.WithLocalLogStartOffsets(ctx, req))
}
