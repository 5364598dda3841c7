package serve

import (
	"context"
	"sync"

	"strandline/internal/peer"
	"strandline/tiering/remotelog"
	"strandline/tiering/verify"
)

const methodVerdict = "verify.verdict"

// newVerifier prepares `tier verify`. It needs the sweeper.
func (n *Node) newVerifier() *verify.Service {
	v := verify.NewService(verify.Config{
		Store: n.store, Catalog: n.Catalog(), Image: n.meta.Image, Layout: n.ownership.Check, CatchUp: n.catchUpCatalog, Sweeper: n.sweeper,
		Remote: n.remote, Tell: n.tellVerdict,
	})
	peer.Handle(n.mesh, methodVerdict, peer.InterBroker, func(_ context.Context, _ peer.Identity, verdict remotelog.Verdict) (struct{}, error) {
		n.remote.Accept(verdict)
		return struct{}{}, nil
	})
	n.onClose("verify", func(context.Context) error {
		v.Close()
		return nil
	})
	return v
}

func (n *Node) tellVerdict(ctx context.Context, verdict remotelog.Verdict) {
	var telling sync.WaitGroup
	for _, b := range n.meta.Image().Brokers() {
		if to, ok := n.brokerEndpoint(b.ID); ok && b.ID != n.status.Self {
			// A broker that is down or runs an older release goes without it.
			telling.Go(func() { _, _ = peer.Call[struct{}](ctx, n.mesh, to, methodVerdict, verdict) })
		}
	}
	telling.Wait()
}
