package node

import (
	"slices"

	"strandline/internal/cluster"
)

// seat is one server of the Raft membership, as the controller sees it.
type seat struct {
	server string
	node   cluster.BrokerID
	voter  bool
	live   bool // the server answers Raft's requests
	// current says that the server has recently had every committed entry.
	current bool
	// former says that the server's node has registered another directory, or was unregistered.
	former  bool
	demoted bool // an operator has removed the node from the voters
	able    bool
	// entitled says that the server becomes a voter without an operator's request.
	entitled bool
}

// roster is the Raft membership. Its methods are pure.
type roster []seat

type move int

const (
	rest move = iota
	promote
	demote
	remove
)

func (r roster) find(ok func(seat) bool) (seat, bool) {
	if i := slices.IndexFunc(r, ok); i >= 0 {
		return r[i], true
	}
	return seat{}, false
}

func (r roster) voterIDs() (ids []cluster.BrokerID) {
	for _, s := range r {
		if s.voter {
			ids = append(ids, s.node)
		}
	}
	slices.Sort(ids)
	return ids
}

// survives reports whether most of the voters other than leaving are live.
func (r roster) survives(leaving seat) bool {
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

func (s seat) couldVote() bool { return !s.voter && !s.former && !s.demoted && s.able && s.current }

// next returns the next change of the membership. configured is the number of voters in
// the controller's configuration.
func (r roster) next(configured int) (move, seat) {
	voters := r.voterIDs()
	var candidates []seat
	for _, s := range r {
		if s.couldVote() && s.entitled && !slices.Contains(voters, s.node) {
			candidates = append(candidates, s)
		}
	}
	// Two voters stop when either fails, so a lone voter waits until it can go on to three.
	if len(candidates) > 1 || len(candidates) == 1 && (len(voters) > 1 || configured <= 2) {
		return promote, candidates[0]
	}
	for _, s := range r {
		_, replaced := r.find(func(o seat) bool { return o.node == s.node && o.couldVote() })
		switch {
		case s.voter && !r.survives(s):
		case s.voter && s.demoted:
			return demote, s
		case s.former && (!s.voter || replaced):
			return remove, s
		}
	}
	return rest, seat{}
}
