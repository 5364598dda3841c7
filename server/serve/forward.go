package serve

import (
	"context"
	"time"

	"strandline/broker/bucket/forward"
	"strandline/broker/lifecycle"
	"strandline/broker/wire"
	"strandline/internal/cluster"
)

// bundleFlushTimeout is how long a stop waits for the writes that this broker has received.
const bundleFlushTimeout = time.Second

func (n *Node) newForwarder() *forward.Forwarder {
	b := n.cfg.Broker
	n.metrics.DeclareLimit(forward.LimitBuffer)
	return forward.New(forward.Config{
		Self: cluster.BrokerID(b.NodeID), Settings: b.Bucket, RequestBytesMax: int(b.SocketRequestMaxBytes), Image: n.meta.Image, Bundles: n.bundles,
		Mesh: n.mesh, Traffic: n.traffic, Registry: n.registry, LimitHit: n.metrics.LimitHit, Logger: n.cfg.Logger,
	})
}

// serveForwarded accepts produces that other brokers forward for the partitions led here.
func (n *Node) serveForwarded() {
	n.forwarder.Serve(func() forward.Session { return gatedSession{n.handler.NewSession(), &n.writeGate} })
	n.onClose("writes of bucket topics", func(context.Context) error { return n.forwarder.Close() })
}

// flushBundle finishes pending bucket writes. It precedes the handover, which takes this broker out of every ISR.
func (n *Node) flushBundle(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, bundleFlushTimeout)
	defer cancel()
	n.forwarder.Drain(ctx)
}

// gatedSession holds forwarded writes back during a handover, like those of clients.
type gatedSession struct {
	forward.Session
	writeGate *lifecycle.WriteGate
}

func (s gatedSession) Append(ctx context.Context, receiver cluster.BrokerID, w forward.Write) func() []forward.Result {
	if s.writeGate.Enter(&wire.Request{Key: wire.KeyProduce}) {
		defer s.writeGate.Leave()
	}
	return s.Session.Append(ctx, receiver, w)
}
