package serve

import (
	"context"
	"net"
	"slices"
	"strconv"

	"strandline/metadata/cluster"
	"strandline/metadata/peer"
)

// openMesh prepares the connections to other nodes. It is the first part to start,
// so the node stays reachable until its metadata plane has stopped.
func (n *Node) openMesh(context.Context) error {
	n.mesh = peer.New(n.cfg.Network, peer.Identity{Node: cluster.BrokerID(n.cfg.Broker.NodeID), Version: n.cfg.Version})
	n.onClose("connections to other nodes", func(context.Context) error { return n.mesh.Close() })
	return nil
}

// shareListener lets other nodes in on the controller and inter-broker listeners.
func (n *Node) shareListener(name string, l net.Listener) net.Listener {
	b := n.cfg.Broker
	switch {
	case len(b.ControllerListeners) == 0:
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
