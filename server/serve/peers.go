package serve

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"

	"strandline/broker/security/nodeauth"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// openPeerConnections prepares the connections to other nodes. It starts before the metadata,
// so the node stays reachable until its metadata plane has stopped.
func (n *Node) openPeerConnections(context.Context) (err error) {
	n.nodeAuth, err = nodeauth.New(nodeauth.Config{
		Broker: &n.cfg.Broker,
		Keys:   n.keys.ForListener,
		Logins: n.sasl,
		Audit:  n.audit,
		Logger: n.cfg.Logger,
		Image:  func() *image.Image { return n.meta.ImageIfOpen() },
	})
	if err != nil {
		return &ExitError{Code: ExitConfig, Err: err}
	}
	n.mesh = peer.New(n.cfg.Network, peer.Identity{Node: cluster.BrokerID(n.cfg.Broker.NodeID), Version: n.cfg.Version})
	n.mesh.SetSecurity(n.nodeAuth.Security())
	n.mesh.LimitPendingConns(n.descriptors.PendingConnsMax)
	n.mesh.ResolveBrokers(n.brokerEndpoint)
	n.mesh.AnswerPings()
	n.onClose("connections to other nodes", func(context.Context) error { return n.mesh.Close() })
	return nil
}

// acceptPeersOnListener makes the controller and inter-broker listeners accept node-to-node connections too.
func (n *Node) acceptPeersOnListener(name string, l net.Listener) net.Listener {
	return n.nodeAuth.ShareListener(n.mesh, name, l)
}

// brokerEndpoint returns the inter-broker listener that a broker registered.
func (n *Node) brokerEndpoint(id cluster.BrokerID) (peer.Endpoint, bool) {
	b, ok := n.meta.Image().Broker(id)
	if !ok {
		return peer.Endpoint{}, false
	}
	l, ok := b.Listener(n.cfg.Broker.InterBrokerListener)
	return peer.Endpoint{Node: id, Address: net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))), InterBroker: true}, ok
}

// fillInAdvertisedHosts fills in advertised host names that a non-voting node has left empty in its configuration. It
// uses the local address from which this machine reaches the other nodes.
func (n *Node) fillInAdvertisedHosts(ctx context.Context) error {
	b := &n.cfg.Broker
	unnamed := func(e config.Endpoint) bool { return e.Host == "" }
	if len(b.Peers()) == 0 || (!unnamed(b.ControllerEndpoint()) && !slices.ContainsFunc(b.AdvertisedListeners, unnamed)) {
		return nil
	}
	host, err := peer.DiscoverOwnHost(ctx, n.cfg.Network, b.Peers(), func() {
		n.cfg.Logger.Info("waiting for the cluster", "reason", "no controller answers at "+strings.Join(b.Peers(), ", "))
	})
	if err != nil {
		return err
	}
	if unnamed(b.ControllerEndpoint()) {
		b.AdvertisedController.Host = host
	}
	for i := range b.AdvertisedListeners {
		if a := &b.AdvertisedListeners[i]; unnamed(*a) {
			a.Host = host
			n.announcement.Listeners[i] = a.Name + "://" + a.Address()
		}
	}
	return nil
}
