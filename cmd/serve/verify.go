package serve

import (
	"context"

	"strandline/tiering/verify"
)

// newVerifier prepares `tier verify`. It needs the sweeper.
func (n *Node) newVerifier() *verify.Service {
	v := verify.NewService(verify.Config{
		Store: n.store, Catalog: n.Catalog(), Image: n.meta.Image, Layout: n.ownership.Check, CatchUp: n.catchUpCatalog, Sweeper: n.sweeper,
		Remote: n.remote, Self: n.status.Self, Mesh: n.mesh, Endpoint: n.brokerEndpoint,
	})
	n.onClose("verify", func(context.Context) error {
		v.Close()
		return nil
	})
	return v
}
