package node

import (
	"strandline/metadata/cluster"
	"strandline/metadata/peer"
)

// endpoint returns where a node's metadata plane listens.
func (n *Node) endpoint(id cluster.BrokerID) (peer.Endpoint, bool) {
	if v, ok := n.cfg.Broker.Voter(int32(id)); ok {
		return peer.Endpoint{Node: id, Address: v.Address()}, true
	}
	r, ok := n.Image().Node(id)
	return peer.Endpoint{Node: id, Address: r.Address}, ok
}

// controllerEndpoint returns the endpoint of the quorum's leader, which may be this node.
func (n *Node) controllerEndpoint() (peer.Endpoint, bool) {
	return n.endpoint(serverNode(n.quorum.Leader()))
}
