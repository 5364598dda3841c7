package serve

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/peer"
)

// openMesh prepares the connections to other nodes. It is the first part to start,
// so the node stays reachable until its metadata plane has stopped.
func (n *Node) openMesh(context.Context) error {
	n.mesh = peer.New(n.cfg.Network, peer.Identity{Node: cluster.BrokerID(n.cfg.Broker.NodeID), Version: n.cfg.Version})
	peer.Handle(n.mesh, pingMethod, peer.InterBroker, func(context.Context, peer.Identity, struct{}) (struct{}, error) { return struct{}{}, nil })
	n.onClose("connections to other nodes", func(context.Context) error { return n.mesh.Close() })
	return nil
}

// shareListener lets other nodes in on the controller and inter-broker listeners.
func (n *Node) shareListener(name string, l net.Listener) net.Listener {
	b := n.cfg.Broker
	switch {
	case !n.mayCluster():
		return l // not configured for a cluster
	case slices.Contains(b.ControllerListeners, name):
		return n.mesh.Split(l, peer.Controller)
	case name != b.InterBrokerListener:
		return l
	}
	for _, e := range b.Listeners {
		if slices.Contains(b.ControllerListeners, e.Name) {
			return n.mesh.Split(l, peer.InterBroker)
		}
	}
	return n.mesh.Split(l, peer.InterBroker|peer.Controller)
}

// brokerEndpoint returns the inter-broker listener that a broker registered.
func (n *Node) brokerEndpoint(id cluster.BrokerID) (peer.Endpoint, bool) {
	b, ok := n.meta.Image().Broker(id)
	if !ok {
		return peer.Endpoint{}, false
	}
	l, ok := b.Listener(n.cfg.Broker.InterBrokerListener)
	return peer.Endpoint{Node: id, Address: net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))}, ok
}

const pingMethod = "broker.ping"

// pingBroker counts any answer. An earlier release answers that it lacks the method.
func (n *Node) pingBroker(ctx context.Context, id cluster.BrokerID) bool {
	to, _ := n.brokerEndpoint(id)
	_, err := peer.Call[struct{}](ctx, n.mesh, to, pingMethod, struct{}{})
	return err == nil || errors.As(err, new(*peer.RemoteError))
}

// findOwnHost fills in the hosts that an observer's configuration leaves empty, with
// the address from which this machine reaches the other nodes.
func (n *Node) findOwnHost(ctx context.Context) error {
	b := &n.cfg.Broker
	unnamed := func(e config.Endpoint) bool { return e.Host == "" }
	if len(b.Peers()) == 0 || !unnamed(b.ControllerEndpoint()) && !slices.ContainsFunc(b.AdvertisedListeners, unnamed) {
		return nil
	}
	host := n.localHost(ctx)
	for attempt := 0; host == ""; attempt++ {
		if attempt%240 == 0 {
			n.cfg.Logger.Info("waiting for the cluster", "reason", "no controller answers at "+strings.Join(b.Peers(), ", "))
		}
		select {
		case <-time.After(250 * time.Millisecond):
			host = n.localHost(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if unnamed(b.ControllerEndpoint()) {
		b.AdvertisedController.Host = host
	}
	for i := range b.AdvertisedListeners {
		if a := &b.AdvertisedListeners[i]; unnamed(*a) {
			a.Host = host
			n.line.Listeners[i] = a.Name + "://" + a.Address()
		}
	}
	return nil
}

// localHost returns this end's address in a connection to another node, or "".
func (n *Node) localHost(ctx context.Context) string {
	for _, address := range n.cfg.Broker.Peers() {
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		c, err := n.cfg.Network.Dial(bounded, address)
		cancel()
		if err == nil {
			host, _, _ := net.SplitHostPort(c.LocalAddr().String())
			_ = c.Close()
			return host
		}
	}
	return ""
}

// mayCluster reports whether this node can join others, or they can join it.
func (n *Node) mayCluster() bool {
	return len(n.cfg.Broker.ControllerListeners)+len(n.cfg.Broker.Peers()) > 0
}
