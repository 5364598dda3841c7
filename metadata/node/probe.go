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
	"strandline/metadata/state"
)

const (
	helloMethod = "quorum.hello"
	// helloTimeout bounds the wait for a node's answer to a probe.
	helloTimeout = time.Second
	// maxRememberedNodeInfos bounds how many other nodes' infos a node keeps.
	maxRememberedNodeInfos = 1024
)

// nodeInfo is how a process describes itself to other nodes.
type nodeInfo struct {
	Node      request.Node `json:"node"`
	Process   string       `json:"process"`   // random id that is new on every process start
	ClusterID string       `json:"clusterId"` // "" on an empty node
	// Running says that the process takes part in Raft.
	Running bool `json:"running"`
	// Returning says that the node was a member before this start.
	Returning bool `json:"returning"`
	// Leader is the active controller. Its address is empty if none is known.
	Leader peer.Endpoint `json:"leader"`
	// Founder identifies the process that this voter allows to create the cluster. It is set only while
	// the voter has no metadata.
	Founder string `json:"founder"`
	// Joining says that the process has no metadata, or is about to discard it.
	Joining bool `json:"joining,omitempty"`
	// GivenUp is image.Image.GivenUpDirectories, once the metadata is open.
	GivenUp givenUpDirectories `json:"givenUp,omitempty"`
	// Inquiry marks the probe of a command on a stopped node. Only its answer has Position, and only if the node is
	// Running.
	Inquiry  bool              `json:"inquiry,omitempty"`
	Position *metadataPosition `json:"position,omitempty"`

	Voters      []cluster.BrokerID `json:"voters"` // as configured, sorted
	InterBroker string             `json:"interBroker"`
	Listeners   []string           `json:"listeners"` // advertised names
	Clock       time.Time          `json:"clock"`
	Uptime      time.Duration      `json:"uptime"`

	received time.Time
}

// metadataPosition says how far a node's metadata has got.
type metadataPosition struct {
	History state.History `json:"history"`
	// Seen is Logs.SeenIndex at the node's start. After a power loss it can be beyond the History.
	Seen uint64 `json:"seen,omitempty"`
}

// isConfiguredVoter reports whether the node's own configuration makes it a voter.
func (n *nodeInfo) isConfiguredVoter() bool { return slices.Contains(n.Voters, n.Node.ID) }

func (n *nodeInfo) raftServerID() string { return serverID(n.Node.ID, n.Node.Directory) }

// probeResult is the node info or the error that a probe of one address returned.
type probeResult struct {
	// at is the probed address with the node expected there, which is NoBroker for a bootstrap server.
	at   peer.Endpoint
	info nodeInfo
	err  error
}

// otherClusterIdentity returns the node of another cluster that answered, if one did.
func (p *probeResult) otherClusterIdentity() (peer.Identity, bool) {
	if dial, ok := errors.AsType[*peer.DialError](p.err); ok && errors.Is(dial, peer.ErrOtherCluster) {
		return dial.Found, true
	}
	return peer.Identity{}, false
}

// localInfo returns the current node info of this process.
func (n *Node) localInfo() nodeInfo {
	m := &n.members
	m.mu.Lock()
	c := m.self
	m.mu.Unlock()
	self := n.cfg.Mesh.Self()
	c.ClusterID, c.Node.Directory = self.ClusterID, self.Directory
	c.Clock, c.Uptime = n.cfg.Now().Round(0), time.Since(m.began)
	if c.Running = m.running.Load(); c.Running {
		c.Joining = false
		c.GivenUp = n.givenUp()
		if c.Leader, _ = n.controllerEndpoint(); c.Leader.Node == n.id {
			c.Leader.Address = c.Node.Address
		}
	}
	return c
}

// serveNodeInfoExchange stores the caller's node info and answers with this node's.
func (n *Node) serveNodeInfoExchange(_ context.Context, _ peer.Identity, c nodeInfo) (nodeInfo, error) {
	if c.Inquiry {
		return n.answerInquiry(), nil
	}
	if c.Node.ID == n.id {
		return n.localInfo(), nil
	}
	m := &n.members
	c.received = time.Now()
	m.mu.Lock()
	if len(m.receivedInfos) >= maxRememberedNodeInfos {
		clear(m.receivedInfos)
	}
	before := m.receivedInfos[c.Node.ID]
	m.receivedInfos[c.Node.ID] = c
	m.mu.Unlock()
	if before.Process != c.Process && !c.Running {
		m.streams.closeConnsTo(c.Node.ID)
	}
	if before.Process != c.Process || before.Founder != c.Founder || before.Leader != c.Leader {
		chans.Signal(m.infoChanged)
	}
	return n.localInfo(), nil
}

func (n *Node) answerInquiry() nodeInfo {
	info := n.localInfo()
	if info.Running {
		info.Position = &metadataPosition{History: n.state.History(), Seen: n.members.seenAtStart}
	}
	return info
}

// exchangeNodeInfo sends this node's info to an address, and returns that of the process there.
func (n *Node) exchangeNodeInfo(ctx context.Context, address string) (nodeInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	to := peer.Endpoint{Node: cluster.NoBroker, Address: address}
	info, err := peer.Query[nodeInfo](ctx, n.cfg.Mesh, to, helloMethod, n.localInfo())
	if deadline, _ := ctx.Deadline(); err != nil && !time.Now().Before(deadline) {
		err = probeTimeoutError{err}
	}
	return info, err
}

// probeTimeoutError marks the error of a probe that used up its time. The error itself may only name a closed connection.
type probeTimeoutError struct{ error }

func (e probeTimeoutError) Unwrap() error { return e.error }

func isProbeTimeout(err error) bool { return errors.As(err, new(probeTimeoutError)) }

// probeTargets lists the addresses of all nodes that this one knows, its own included.
func (n *Node) probeTargets() (all []peer.Endpoint) {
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

// probeNodes exchanges node info with every known address in parallel.
func (n *Node) probeNodes(ctx context.Context) *probeRound {
	places := n.probeTargets()
	v := &probeRound{results: make([]probeResult, len(places))}
	peer.AskAll(slices.All(places), func(i int, at peer.Endpoint) {
		c, err := n.exchangeNodeInfo(ctx, at.Address)
		v.results[i] = probeResult{at: at, info: c, err: err}
	})
	v.self = n.localInfo()
	// iterate backwards, so that a node's most likely address is recorded last
	for _, s := range slices.Backward(v.results) {
		if s.info.Running && s.info.ClusterID == v.self.ClusterID && s.info.Node.ID == s.at.Node && s.at.Node != n.id {
			n.recordReachable(s.at)
		}
	}
	n.members.mu.Lock()
	defer n.members.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(n.members.receivedInfos)) {
		if c := n.members.receivedInfos[id]; time.Since(c.received) < helloTimeout+2*joinRetryInterval {
			v.callers = append(v.callers, c)
		}
	}
	return v
}
