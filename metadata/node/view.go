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
)

const (
	// skewMax is the largest accepted difference between two nodes' wall clocks.
	skewMax = 5 * time.Minute
	// tieMax is how long a new node waits for a third one to settle a disagreement.
	tieMax = 3 * time.Second
)

// ConfigError says that a node's configuration does not fit the other nodes. The process
// then exits with status 2.
type ConfigError struct{ Message string }

func (e *ConfigError) Error() string { return e.Message }

func misfit(format string, args ...any) error {
	return &ConfigError{Message: fmt.Sprintf(format, args...)}
}

// view holds the results of probing every known address once. Its methods are pure.
type view struct {
	self      card
	sightings []sighting
	callers   []card // nodes that have recently probed this one
}

// others returns the info of each other node that answered or is in more, without duplicates.
func (v *view) others(more ...card) (cards []card) {
	add := func(c card) {
		if c.Node.ID != v.self.Node.ID && !slices.ContainsFunc(cards, func(o card) bool { return o.Node.ID == c.Node.ID }) {
			cards = append(cards, c)
		}
	}
	for _, s := range v.sightings {
		if s.err == nil {
			add(s.card)
		}
	}
	for _, c := range more {
		add(c)
	}
	return cards
}

// twin finds another process with this node's id at this node's address. A duplicate at a
// different address detects the conflict itself.
func (v *view) twin() (sighting, bool) {
	for _, s := range v.sightings {
		if id := v.self.Node.ID; s.err == nil && s.at.Node == id && s.card.Node.ID == id && s.card.Process != v.self.Process {
			return s, true
		}
	}
	return sighting{}, false
}

func duplicate(id cluster.BrokerID, address string) error {
	return misfit("node.id=%d is already in use by the node that runs at %s: give this node a node.id of its own and empty directories, or stop the other one", id, address)
}

// stranger describes a node of another cluster. outnumbered says that most of the
// other known nodes are in that cluster.
func (v *view) stranger() (text string, outnumbered bool) {
	places, clusters := 0, map[string]int{}
	for _, s := range v.sightings {
		if s.at.Node != v.self.Node.ID && s.card.Process != v.self.Process {
			places++
		}
	}
	for _, s := range v.sightings {
		if found, ok := s.foreign(); ok && !outnumbered {
			clusters[found.ClusterID]++
			count := clusters[found.ClusterID]
			text = fmt.Sprintf("node %d at %s belongs to another cluster, cluster.id %s", found.Node, s.at.Address, found.ClusterID)
			outnumbered = 2*count > places || 2*count > len(v.self.Voters) && (count > 1 || !v.self.claimsVote()) && len(v.self.Voters) > 0
		}
	}
	return text, outnumbered
}

// A difference describes how two nodes disagree, with the remedy, or returns "".
type difference func(self, other *card) string

func idList(ids []cluster.BrokerID) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}

func votersDiffer(self, other *card) string {
	if len(self.Voters) == 0 || len(other.Voters) == 0 || slices.Equal(self.Voters, other.Voters) {
		return ""
	}
	return fmt.Sprintf("the voters disagree: controller.quorum.voters names nodes %s on node %d, but %s on node %d; set the same list on every node",
		idList(self.Voters), self.Node.ID, idList(other.Voters), other.Node.ID)
}

func clocksDiffer(self, other *card) string {
	skew := self.Clock.Sub(other.Clock).Abs()
	if skew <= skewMax {
		return ""
	}
	return fmt.Sprintf("the clocks of node %d and node %d are %s apart, which makes retention delete at the wrong time; synchronise the machines' clocks, for example with NTP",
		self.Node.ID, other.Node.ID, skew.Round(time.Minute))
}

func listenersDiffer(self, other *card) string {
	if len(self.Listeners) == 0 || len(other.Listeners) == 0 {
		return "" // at least one of the nodes is not a broker
	}
	for _, pair := range [][2]*card{{other, self}, {self, other}} {
		if from, to := pair[0], pair[1]; !slices.Contains(to.Listeners, from.InterBroker) {
			return missingListener(from.Node.ID, to.Node.ID, from.InterBroker)
		}
	}
	return ""
}

func missingListener(from, to cluster.BrokerID, name string) string {
	return fmt.Sprintf("node %d replicates over listener %s, which node %d does not have; set the same inter.broker.listener.name on every broker and add it to listeners", from, name, to)
}

// dispute decides whether this node must exit because its settings differ from other nodes'. It must
// if it is in the minority. In a tie both sides wait, and then the node that started last exits.
func (v *view) dispute(others []card, differ difference) error {
	with, against, newest, text := 1, 0, true, ""
	for i := range others {
		if d := differ(&v.self, &others[i]); d == "" {
			with++
		} else {
			against, text, newest = against+1, d, newest && v.self.Uptime <= others[i].Uptime
		}
	}
	switch {
	case against < with:
		return nil
	case against > with || newest && v.self.Uptime >= tieMax:
		return misfit("%s", text)
	}
	return errors.New(text)
}

func (v *view) brokers() []card {
	return slices.DeleteFunc(v.others(), func(c card) bool { return len(c.Listeners) == 0 })
}

// fits returns why a node without metadata may neither found nor join: a
// *ConfigError if it has to exit, another error if it has to wait.
func (v *view) fits() error {
	if err := v.dispute(v.others(), clocksDiffer); err != nil {
		return err
	}
	if err := v.dispute(v.brokers(), listenersDiffer); err != nil {
		return err
	}
	members := v.members()
	for _, c := range members {
		if first := members[0]; c.ClusterID != first.ClusterID {
			return fmt.Errorf("node %d belongs to cluster.id %s and node %d to %s; stop the one that is in the wrong cluster",
				first.Node.ID, first.ClusterID, c.Node.ID, c.ClusterID)
		}
	}
	if len(members) > 0 || !v.self.claimsVote() {
		return nil // the controller compares the voters
	}
	return v.dispute(slices.DeleteFunc(v.others(v.callers...), func(c card) bool { return len(c.Voters) == 0 }), votersDiffer)
}

// members returns the other nodes that have a cluster.
func (v *view) members() []card {
	return slices.DeleteFunc(v.others(), func(c card) bool { return c.ClusterID == "" })
}

// controller returns the active controller, as the other nodes know it.
func (v *view) controller() (leader peer.Endpoint, ok bool) {
	for _, s := range v.sightings {
		switch l := s.card.Leader; {
		case l.Address == "":
		case l.Node == s.card.Node.ID:
			return peer.Endpoint{Node: l.Node, Address: s.at.Address}, true
		default:
			leader, ok = l, true
		}
	}
	return leader, ok
}

// voter returns the info of a node that answered at its own address.
func (v *view) voter(id cluster.BrokerID) card {
	for _, s := range v.sightings {
		if s.err == nil && s.at.Node == id && s.card.Node.ID == id {
			return s.card
		}
	}
	return card{}
}

// founder returns the process that this node allows to found the cluster: the lowest
// voter's, if that has the same voters and no node that answered has a cluster.
func (v *view) founder() string {
	if v.self.ClusterID != "" || !v.self.claimsVote() || len(v.members()) > 0 {
		return ""
	}
	if lowest := v.voter(v.self.Voters[0]); slices.Equal(lowest.Voters, v.self.Voters) {
		return lowest.Process
	}
	return ""
}

// unanimous reports whether this is the lowest voter, and every other one is empty and
// allows this very process to found the cluster (D6).
func (v *view) unanimous() bool {
	return v.self.ClusterID == "" && len(v.members()) == 0 && v.self.claimsVote() && v.self.Voters[0] == v.self.Node.ID &&
		!slices.ContainsFunc(v.self.Voters[1:], func(id cluster.BrokerID) bool { return v.voter(id).Founder != v.self.Process })
}

// alone reports whether every address leads to this process, under whatever name.
func (v *view) alone() bool {
	return v.self.ClusterID == "" && len(v.self.Voters) <= 1 &&
		!slices.ContainsFunc(v.sightings, func(s sighting) bool { return s.card.Process != v.self.Process })
}

// obstacles lists what is wrong at each address.
func (v *view) obstacles() string {
	var all []string
	for _, s := range v.sightings {
		where := s.at.Address
		if s.at.Node != cluster.NoBroker {
			where = fmt.Sprintf("node %d at %s", s.at.Node, where)
		}
		found, foreign := s.foreign()
		switch {
		case foreign:
			all = append(all, fmt.Sprintf("%s belongs to another cluster, %s", where, found.ClusterID))
		case errors.As(s.err, new(*peer.HandshakeError)):
			all = append(all, s.err.Error())
		case errors.As(s.err, new(*net.DNSError)):
			all = append(all, where+" has a name that does not resolve yet")
		case s.err != nil && s.at.Node == v.self.Node.ID:
			all = append(all, fmt.Sprintf("this node cannot reach itself at %s: make its entry in controller.quorum.voters match its controller listener", s.at.Address))
		case errors.Is(s.err, peer.ErrNoGreeting) || isUnserved(s.err):
			all = append(all, where+" is starting, or that port is not its controller listener")
		case s.err != nil:
			all = append(all, where+" does not answer")
		case s.at.Node != cluster.NoBroker && s.card.Node.ID != s.at.Node:
			all = append(all, fmt.Sprintf("%s answers as node %d: correct its node.id or controller.quorum.voters", where, s.card.Node.ID))
		case s.card.ClusterID == "" && v.self.ClusterID != "":
			all = append(all, where+" is empty and cannot vote")
		case votersDiffer(&v.self, &s.card) != "":
			all = append(all, votersDiffer(&v.self, &s.card))
		}
	}
	if len(all) == 0 {
		return ""
	}
	return ": " + strings.Join(all, "; ")
}

func isUnserved(err error) bool {
	remote, ok := errors.AsType[*peer.RemoteError](err)
	return ok && remote.Unserved
}
