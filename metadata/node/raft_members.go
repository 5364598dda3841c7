package node

import (
	"slices"

	"strandline/internal/cluster"
)

// raftMember is one server of the Raft membership, as the controller sees it.
type raftMember struct {
	server string
	node   cluster.BrokerID
	voter  bool
	live   bool // the server answers Raft's requests
	// caughtUp says that the server has recently had every committed entry.
	caughtUp bool
	// obsolete says that the server's node has registered another directory, or was unregistered.
	obsolete          bool
	demoted           bool // an operator has removed the node from the voters
	hasControllerRole bool
	// autoPromote says that the server becomes a voter without an operator's request.
	autoPromote bool
}

// raftMembers is the Raft membership. Its methods are pure.
type raftMembers []raftMember

type memberChange int

const (
	noChange memberChange = iota
	promoteMember
	demoteMember
	removeMember
)

func (r raftMembers) find(ok func(raftMember) bool) (raftMember, bool) {
	if i := slices.IndexFunc(r, ok); i >= 0 {
		return r[i], true
	}
	return raftMember{}, false
}

func (r raftMembers) voterIDs() (ids []cluster.BrokerID) {
	for _, s := range r {
		if s.voter {
			ids = append(ids, s.node)
		}
	}
	slices.Sort(ids)
	return ids
}

// hasMajorityWithout reports whether most of the voters other than leaving are live.
func (r raftMembers) hasMajorityWithout(leaving raftMember) bool {
	voters, live := 0, 0
	for _, s := range r {
		if s.voter && s.server != leaving.server {
			voters++
			if s.live {
				live++
			}
		}
	}
	return 2*live > voters
}

func (r raftMember) couldVote() bool {
	return !r.voter && !r.obsolete && !r.demoted && r.hasControllerRole && r.caughtUp
}

// nextChange returns the next Raft membership change to make, and the member that it applies to. configuredVoters is
// the number of voters in the controller's configuration.
func (r raftMembers) nextChange(configuredVoters int) (memberChange, raftMember) {
	voters := r.voterIDs()
	var candidates []raftMember
	for _, s := range r {
		if s.couldVote() && s.autoPromote && !slices.Contains(voters, s.node) {
			candidates = append(candidates, s)
		}
	}
	// A quorum of two fails if either voter does, so a sole voter waits for two candidates if three or more are
	// configured.
	if len(candidates) > 1 || (len(candidates) == 1 && (len(voters) > 1 || configuredVoters <= 2)) {
		return promoteMember, candidates[0]
	}
	for _, s := range r {
		_, replaced := r.find(func(o raftMember) bool { return o.node == s.node && o.couldVote() })
		switch {
		case s.voter && !r.hasMajorityWithout(s):
		case s.voter && s.demoted:
			return demoteMember, s
		case s.obsolete && (!s.voter || replaced):
			return removeMember, s
		}
	}
	return noChange, raftMember{}
}
