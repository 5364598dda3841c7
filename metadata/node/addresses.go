package node

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"strandline/internal/cluster"
	"strandline/internal/peer"
)

// serverID returns the Raft server id of a node: its node id and the id of its metadata directory.
func serverID(id cluster.BrokerID, dir cluster.DirectoryID) string {
	return fmt.Sprintf("%d-%s", id, dir)
}

// nodeIDFromServerID returns the node id in a Raft server id.
func nodeIDFromServerID(id string) cluster.BrokerID {
	number, _, _ := strings.Cut(id, "-")
	n, err := strconv.ParseInt(number, 10, 32)
	if err != nil {
		return cluster.NoBroker
	}
	return cluster.BrokerID(n)
}

// directoryIDFromServerID returns the metadata directory id in a Raft server id.
func directoryIDFromServerID(id string) cluster.DirectoryID {
	_, text, _ := strings.Cut(id, "-")
	dir, _ := cluster.ParseUUID(text) // zero stands for unknown
	return cluster.DirectoryID(dir)
}

// addresses returns a node's possible addresses, most likely first: where it last answered, its address in the voter
// configuration, its registered address, and the address that it sent in a probe. The probe address lets the quorum
// find a voter whose address changed while there was no controller.
func (n *Node) addresses(id cluster.BrokerID) (all []string) {
	add := func(address string) {
		if address != "" && !slices.Contains(all, address) {
			all = append(all, address)
		}
	}
	m := &n.members
	m.mu.Lock()
	defer m.mu.Unlock()
	add(m.reached[id])
	if v, ok := n.cfg.Broker.Voter(int32(id)); ok {
		add(v.Address())
	}
	if n.state != nil {
		r, _ := n.Image().Node(id)
		add(r.Address)
	}
	if c := m.receivedInfos[id]; c.ClusterID != "" {
		add(c.Node.Address)
	}
	return all
}

// recordReachable remembers the address at which a member of this cluster last answered.
func (n *Node) recordReachable(e peer.Endpoint) {
	n.members.mu.Lock()
	defer n.members.mu.Unlock()
	n.members.reached[e.Node] = e.Address
}

// endpoint returns the most likely address of a node's controller listener, or false if none is known.
func (n *Node) endpoint(id cluster.BrokerID) (peer.Endpoint, bool) {
	if all := n.addresses(id); len(all) > 0 {
		return peer.Endpoint{Node: id, Address: all[0]}, true
	}
	return peer.Endpoint{Node: id}, false
}

// controllerEndpoint returns the endpoint of the quorum's leader, which may be this node.
func (n *Node) controllerEndpoint() (peer.Endpoint, bool) {
	return n.endpoint(nodeIDFromServerID(n.quorum.Leader()))
}
