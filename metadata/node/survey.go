package node

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/request"
)

const (
	helloMethod = "quorum.hello"
	// helloMax bounds the wait for a node's answer to a probe.
	helloMax = time.Second
	// heardMax bounds how many other nodes' infos a node keeps.
	heardMax = 1024
)

// card is how a process describes itself to other nodes.
type card struct {
	Node      request.Node `json:"node"`
	Process   string       `json:"process"`   // differs with every start
	ClusterID string       `json:"clusterId"` // "" on an empty node
	// Running says that the process takes part in Raft.
	Running bool `json:"running"`
	// Returning says that the node was a member before this start.
	Returning bool `json:"returning"`
	// Leader is the active controller. Its address is empty if none is known.
	Leader peer.Endpoint `json:"leader"`
	// Founder is the id of the process that this voter, while it has no metadata, allows to found the cluster.
	Founder string `json:"founder"`

	Voters      []cluster.BrokerID `json:"voters"` // as configured, sorted
	InterBroker string             `json:"interBroker"`
	Listeners   []string           `json:"listeners"` // advertised names
	Clock       time.Time          `json:"clock"`
	Uptime      time.Duration      `json:"uptime"`

	received time.Time
}

// claimsVote reports whether the node's own configuration makes it a voter.
func (c *card) claimsVote() bool { return slices.Contains(c.Voters, c.Node.ID) }

func (c *card) server() string { return serverID(c.Node.ID, c.Node.Directory) }

// sighting is the node info or the error that a probe of one address returned.
type sighting struct {
	// at is the probed address with the node expected there, which is NoBroker for a bootstrap server.
	at   peer.Endpoint
	card card
	err  error
}

// foreign returns the node of another cluster that answered, if one did.
func (s *sighting) foreign() (peer.Identity, bool) {
	if dial, ok := errors.AsType[*peer.DialError](s.err); ok && errors.Is(dial, peer.ErrOtherCluster) {
		return dial.Found, true
	}
	return peer.Identity{}, false
}

// card returns the current node info of this process.
func (n *Node) card() card {
	m := &n.members
	m.mu.Lock()
	c := m.self
	m.mu.Unlock()
	self := n.cfg.Mesh.Self()
	c.ClusterID, c.Node.Directory = self.ClusterID, self.Directory
	c.Clock, c.Uptime = n.cfg.Now().Round(0), time.Since(m.began)
	if c.Running = m.running.Load(); c.Running {
		if c.Leader, _ = n.controllerEndpoint(); c.Leader.Node == n.id {
			c.Leader.Address = c.Node.Address
		}
	}
	return c
}

// serveHello stores the caller's node info and answers with this node's.
func (n *Node) serveHello(_ context.Context, _ peer.Identity, c card) (card, error) {
	if c.Node.ID == n.id {
		return n.card(), nil
	}
	m := &n.members
	c.received = time.Now()
	m.mu.Lock()
	if len(m.heard) >= heardMax {
		clear(m.heard)
	}
	before := m.heard[c.Node.ID]
	m.heard[c.Node.ID] = c
	m.mu.Unlock()
	if before.Process != c.Process && !c.Running {
		m.streams.drop(c.Node.ID)
	}
	if before.Process != c.Process || before.Founder != c.Founder || before.Leader != c.Leader {
		chans.Signal(m.news)
	}
	return n.card(), nil
}

// hello sends this node's info to an address, and returns that of the process there.
func (n *Node) hello(ctx context.Context, address string) (card, error) {
	ctx, cancel := context.WithTimeout(ctx, helloMax)
	defer cancel()
	return peer.Call[card](ctx, n.cfg.Mesh, peer.Endpoint{Node: cluster.NoBroker, Address: address}, helloMethod, n.card())
}

// places lists the addresses of all nodes that this one knows, its own included.
func (n *Node) places() (all []peer.Endpoint) {
	ids := map[cluster.BrokerID]bool{}
	for _, v := range n.cfg.Broker.Voters {
		ids[cluster.BrokerID(v.ID)] = true
	}
	if n.state != nil {
		for _, r := range n.Image().Nodes() {
			ids[r.ID] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		for _, address := range n.addresses(id) {
			all = append(all, peer.Endpoint{Node: id, Address: address})
		}
	}
	for _, address := range n.cfg.Broker.BootstrapServers {
		all = append(all, peer.Endpoint{Node: cluster.NoBroker, Address: address})
	}
	return all
}

// survey exchanges node info with every known address in parallel.
func (n *Node) survey(ctx context.Context) *view {
	places := n.places()
	v := &view{sightings: make([]sighting, len(places))}
	peer.AskAll(slices.All(places), func(i int, at peer.Endpoint) {
		c, err := n.hello(ctx, at.Address)
		v.sightings[i] = sighting{at: at, card: c, err: err}
	})
	v.self = n.card()
	for _, s := range slices.Backward(v.sightings) { // the likeliest address wins
		if s.card.Running && s.card.ClusterID == v.self.ClusterID && s.card.Node.ID == s.at.Node && s.at.Node != n.id {
			n.reach(s.at)
		}
	}
	n.members.mu.Lock()
	defer n.members.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(n.members.heard)) {
		if c := n.members.heard[id]; time.Since(c.received) < helloMax+2*retryEvery {
			v.callers = append(v.callers, c)
		}
	}
	return v
}
