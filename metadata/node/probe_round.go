package node

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/clocks"
)

const (
	// configMismatchTieBreakTimeout is how long a new node whose config conflicts with another node's waits for a third
	// node to break the tie.
	configMismatchTieBreakTimeout = 3 * time.Second
)

// ConfigError says that a node's configuration does not fit the other nodes. The process
// then exits with status 2.
type ConfigError struct{ Message string }

func (e *ConfigError) Error() string { return e.Message }

func configErrorf(format string, args ...any) error {
	return &ConfigError{Message: fmt.Sprintf(format, args...)}
}

// probeRound holds the results of probing every known address once. Its methods are pure.
type probeRound struct {
	self    nodeInfo
	results []probeResult
	callers []nodeInfo // nodes that have recently probed this one
}

// otherNodes returns the infos of the other nodes that answered the probe, followed by extra, with one entry per node
// id.
func (p *probeRound) otherNodes(extra ...nodeInfo) (infos []nodeInfo) {
	add := func(c nodeInfo) {
		if c.Node.ID != p.self.Node.ID &&
			!slices.ContainsFunc(infos, func(o nodeInfo) bool { return o.Node.ID == c.Node.ID }) {
			infos = append(infos, c)
		}
	}
	for _, s := range p.results {
		if s.err == nil {
			add(s.info)
		}
	}
	for _, c := range extra {
		add(c)
	}
	return infos
}

// findDuplicateID finds another process with this node's id at this node's address. A duplicate at a
// different address detects the conflict itself.
func (p *probeRound) findDuplicateID() (probeResult, bool) {
	for _, s := range p.results {
		if id := p.self.Node.ID; s.err == nil && s.at.Node == id && s.info.Node.ID == id &&
			s.info.Process != p.self.Process {
			return s, true
		}
	}
	return probeResult{}, false
}

func duplicateIDError(id cluster.BrokerID, address string) error {
	return configErrorf(
		"node.id=%d is already in use by the node that runs at %s: give this node a node.id of its own and empty directories, or stop the other one",
		id,
		address,
	)
}

// describeOtherCluster describes a node of another cluster. outnumbered says that most of the
// other known nodes are in that cluster.
func (p *probeRound) describeOtherCluster() (text string, outnumbered bool) {
	places, clusters := 0, map[string]int{}
	for _, s := range p.results {
		if s.at.Node != p.self.Node.ID && s.info.Process != p.self.Process {
			places++
		}
	}
	for _, s := range p.results {
		if found, ok := s.otherClusterIdentity(); ok && !outnumbered {
			clusters[found.ClusterID]++
			count := clusters[found.ClusterID]
			text = fmt.Sprintf("node %d at %s belongs to another cluster, cluster.id %s",
				found.Node, s.at.Address, found.ClusterID)
			outnumbered = 2*count > places ||
				(2*count > len(p.self.Voters) && (count > 1 || !p.self.isConfiguredVoter()) && len(p.self.Voters) > 0)
		}
	}
	return text, outnumbered
}

// A mismatchCheck describes how two nodes disagree, with the remedy, or returns "".
type mismatchCheck func(self, other *nodeInfo) string

func describeVoterMismatch(self, other *nodeInfo) string {
	if len(self.Voters) == 0 || len(other.Voters) == 0 || slices.Equal(self.Voters, other.Voters) {
		return ""
	}
	return fmt.Sprintf(
		"the voters disagree: controller.quorum.voters names nodes %s on node %d, but %s on node %d; set the same list on every node",
		cluster.JoinIDs(self.Voters),
		self.Node.ID,
		cluster.JoinIDs(other.Voters),
		other.Node.ID,
	)
}

func describeClockSkew(self, other *nodeInfo) string {
	skew := self.Clock.Sub(other.Clock).Abs()
	if skew <= clocks.Tolerance {
		return ""
	}
	return fmt.Sprintf(
		"the clocks of node %d and node %d are %s apart; synchronise the machines' clocks, for example with NTP",
		self.Node.ID,
		other.Node.ID,
		skew.Round(time.Minute),
	)
}

func describeListenerMismatch(self, other *nodeInfo) string {
	if len(self.Listeners) == 0 || len(other.Listeners) == 0 {
		return "" // at least one of the nodes is not a broker
	}
	for _, pair := range [][2]*nodeInfo{{other, self}, {self, other}} {
		if from, to := pair[0], pair[1]; !slices.Contains(to.Listeners, from.InterBroker) {
			return describeMissingListener(from.Node.ID, to.Node.ID, from.InterBroker)
		}
	}
	return ""
}

func describeMissingListener(from, to cluster.BrokerID, name string) string {
	return fmt.Sprintf(
		"node %d replicates over listener %s, which node %d does not have; set the same inter.broker.listener.name on every broker and add it to listeners",
		from,
		name,
		to,
	)
}

// checkAgreesWithMajority decides whether this node must exit because its settings differ from other nodes'. It must
// if it is in the minority. In a tie both sides wait, and then the node that started last exits.
func (p *probeRound) checkAgreesWithMajority(others []nodeInfo, differ mismatchCheck) error {
	with := 1
	against := 0
	newest := true
	text := ""
	for i := range others {
		if d := differ(&p.self, &others[i]); d == "" {
			with++
		} else {
			against = against + 1
			text = d
			newest = newest && p.self.Uptime <= others[i].Uptime
		}
	}
	switch {
	case against < with:
		return nil
	case against > with || (newest && p.self.Uptime >= configMismatchTieBreakTimeout):
		return configErrorf("%s", text)
	}
	return errors.New(text)
}

func (p *probeRound) brokers() []nodeInfo {
	return slices.DeleteFunc(p.otherNodes(), func(c nodeInfo) bool { return len(c.Listeners) == 0 })
}

// checkCompatible checks that a node without metadata agrees with the probed nodes on the clock, listeners, cluster and
// voters. It returns a *ConfigError if the node must exit, and another error if the node should retry.
func (p *probeRound) checkCompatible() error {
	if err := p.checkAgreesWithMajority(p.otherNodes(), describeClockSkew); err != nil {
		return err
	}
	if err := p.checkAgreesWithMajority(p.brokers(), describeListenerMismatch); err != nil {
		return err
	}
	members := p.members()
	for _, c := range members {
		if first := members[0]; c.ClusterID != first.ClusterID {
			return fmt.Errorf("node %d belongs to cluster.id %s and node %d to %s; stop the one that is in the wrong cluster",
				first.Node.ID, first.ClusterID, c.Node.ID, c.ClusterID)
		}
	}
	if len(members) > 0 || !p.self.isConfiguredVoter() {
		return nil // the controller compares the voters
	}
	return p.checkAgreesWithMajority(slices.DeleteFunc(p.otherNodes(p.callers...),
		func(c nodeInfo) bool { return len(c.Voters) == 0 }), describeVoterMismatch)
}

// members returns the other nodes that already belong to a cluster.
func (p *probeRound) members() []nodeInfo {
	return slices.DeleteFunc(p.otherNodes(), func(c nodeInfo) bool { return c.ClusterID == "" })
}

// isGivenUp reports whether this node, or one that answered, knows that a forced quorum has given up a node's directory.
func (p *probeRound) isGivenUp(c *nodeInfo) bool {
	server := c.raftServerID()
	return p.self.GivenUp.has(server) ||
		slices.ContainsFunc(p.results, func(s probeResult) bool { return s.info.GivenUp.has(server) })
}

// controller returns the active controller, as the other nodes know it.
func (p *probeRound) controller() (leader peer.Endpoint, ok bool) {
	for _, s := range p.results {
		switch l := s.info.Leader; {
		case l.Address == "", p.isGivenUp(&s.info):
		case l.Node == s.info.Node.ID:
			return peer.Endpoint{Node: l.Node, Address: s.at.Address}, true
		default:
			leader, ok = l, true
		}
	}
	return leader, ok
}

// voterInfo returns the info of a node that answered at its own address.
func (p *probeRound) voterInfo(id cluster.BrokerID) nodeInfo {
	for _, s := range p.results {
		if s.err == nil && s.at.Node == id && s.info.Node.ID == id {
			return s.info
		}
	}
	return nodeInfo{}
}

// processAllowedToCreateCluster returns the process that this node allows to create the cluster. That is the voter with
// the lowest id, provided that it is configured with the same voters and no probed node already belongs to a cluster.
func (p *probeRound) processAllowedToCreateCluster() string {
	if p.self.ClusterID != "" || !p.self.isConfiguredVoter() || len(p.members()) > 0 {
		return ""
	}
	if lowest := p.voterInfo(p.self.Voters[0]); slices.Equal(lowest.Voters, p.self.Voters) {
		return lowest.Process
	}
	return ""
}

// mayCreateCluster reports whether this node may create a new cluster: it must be the voter with the
// lowest id, and every other voter must have no metadata and must have approved this process (D6).
func (p *probeRound) mayCreateCluster() bool {
	return p.self.ClusterID == "" && len(p.members()) == 0 && p.self.isConfiguredVoter() &&
		p.self.Voters[0] == p.self.Node.ID &&
		!slices.ContainsFunc(p.self.Voters[1:], func(id cluster.BrokerID) bool {
			return p.voterInfo(id).Founder != p.self.Process
		})
}

// reachedOnlySelf reports whether every address leads to this process, under whatever name.
func (p *probeRound) reachedOnlySelf() bool {
	return p.self.ClusterID == "" && len(p.self.Voters) <= 1 &&
		!slices.ContainsFunc(p.results, func(s probeResult) bool { return s.info.Process != p.self.Process })
}

// describeProblems lists what is wrong at each address.
func (p *probeRound) describeProblems() string {
	var all []string
	for _, s := range p.results {
		where := s.at.Address
		if s.at.Node != cluster.NoBroker {
			where = fmt.Sprintf("node %d at %s", s.at.Node, where)
		}
		found, foreign := s.otherClusterIdentity()
		switch {
		case foreign:
			all = append(all, fmt.Sprintf("%s belongs to another cluster, %s", where, found.ClusterID))
		case errors.As(s.err, new(*peer.HandshakeError)):
			all = append(all, s.err.Error())
		case errors.As(s.err, new(*net.DNSError)):
			all = append(all, where+" has a name that does not resolve yet")
		case isProbeTimeout(s.err) && p.self.ClusterID != "": // a member's settings have worked before
			all = append(all, where+" does not answer in time: check its load and the network")
		case s.err != nil && s.at.Node == p.self.Node.ID:
			all = append(all,
				fmt.Sprintf(
					"this node cannot reach itself at %s: make its entry in controller.quorum.voters match its controller listener",
					s.at.Address,
				))
		case errors.Is(s.err, peer.ErrNoGreeting) || peer.IsUnserved(s.err):
			all = append(all, where+" is starting, or that port is not its controller listener")
		case s.err != nil:
			all = append(all, where+" does not answer")
		case s.at.Node != cluster.NoBroker && s.info.Node.ID != s.at.Node:
			all = append(all,
				fmt.Sprintf("%s answers as node %d: correct its node.id or controller.quorum.voters", where, s.info.Node.ID))
		case s.info.ClusterID == "" && p.self.ClusterID != "":
			all = append(all, where+" is empty and cannot vote")
		case describeVoterMismatch(&p.self, &s.info) != "":
			all = append(all, describeVoterMismatch(&p.self, &s.info))
		}
	}
	if len(all) == 0 {
		return ""
	}
	return ": " + strings.Join(all, "; ")
}
