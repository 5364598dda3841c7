package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// raftContactTimeout is how long after its last answer a server counts as live.
const raftContactTimeout = time.Second

// raftMembers returns the state of each Raft server. It leaves autoPromote for reconcileMembers to set.
func (n *Node) raftMembers() (r raftMembers) {
	servers, _ := n.quorum.Servers() // reads memory and does not fail
	img := n.Image()
	for _, srv := range servers {
		s := raftMember{server: srv.ID, node: nodeIDFromServerID(srv.ID), voter: srv.Voter}
		p, own := n.quorum.Progress(srv.ID), srv.ID == serverID(n.id, n.dir.DirectoryID)
		s.live = own || (!p.Failing && time.Since(p.Contact) < raftContactTimeout)
		s.caughtUp = own || (s.live && time.Since(p.CaughtUp) < raftContactTimeout)
		record, _ := img.Node(s.node)
		s.obsolete = !own && record.Directory != directoryIDFromServerID(srv.ID)
		s.demoted, s.hasControllerRole = record.Demoted, slices.Contains(record.Roles, config.RoleController)
		r = append(r, s)
	}
	return r
}

// reconcileMembers makes all needed Raft membership changes, committing each before the next. caughtUpServer is the id
// of the server that has just reported catching up. The membership lock must be held.
func (n *Node) reconcileMembers(caughtUpServer string) error {
	m := &n.members
	for {
		r := n.raftMembers()
		for i := range r {
			s := &r[i]
			claims, applied := m.applicants[s.server]
			_, listed := n.cfg.Broker.Voter(int32(s.node))
			// Trust caughtUpServer's own report if Raft has not received its first acknowledgement yet.
			p := n.quorum.Progress(s.server)
			s.caughtUp = applied && (s.caughtUp || (s.server == caughtUpServer && !p.Failing && p.CaughtUp.IsZero()))
			s.autoPromote = (claims && listed) || m.replacedVoters[s.node]
		}
		what, s := r.nextChange(len(n.cfg.Broker.Voters))
		if what == noChange {
			return nil
		}
		if err := n.commitMemberChange(what, s); err != nil {
			return err
		}
	}
}

// commitMemberChange commits one change of the membership. The caller holds the membership lock.
func (n *Node) commitMemberChange(what memberChange, s raftMember) error {
	if err := n.checkActiveController(); err != nil {
		return err
	}
	m := &n.members
	change, text := n.quorum.AddVoter, "a node is a voter now"
	switch what {
	case demoteMember:
		change, text = n.quorum.Demote, "a voter is an observer now"
	case removeMember:
		change, text = n.quorum.Remove, "a metadata directory has left the quorum"
		delete(m.applicants, s.server)
		m.replacedVoters[s.node] = m.replacedVoters[s.node] || s.voter
	default:
	}
	if err := change(s.server); err != nil {
		return fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, err)
	}
	if what != removeMember {
		delete(m.replacedVoters, s.node)
	}
	n.log.Info(text, "node", s.node, "directory", directoryIDFromServerID(s.server).String(),
		"voters", cluster.JoinIDs(n.raftMembers().voterIDs()))
	return nil
}

// handleMembershipRequest carries out a request that concerns the Raft membership, on the active
// controller. It returns false for any other request.
func (n *Node) handleMembershipRequest(ctx context.Context, req request.Request) (bool, error) {
	switch r := req.(type) {
	case request.AddVoter:
		return true, n.addVoter(ctx, r)
	case request.RemoveVoter:
		return true, n.withMembershipLock(ctx, func(ctx context.Context) error { return n.removeVoter(ctx, r) })
	case request.Drain:
		return true, n.withMembershipLock(ctx, func(ctx context.Context) error { return n.drain(ctx, r) })
	case request.UnregisterBroker:
		return true, n.withMembershipLock(ctx, func(ctx context.Context) error { return n.unregister(ctx, r) })
	}
	return false, nil
}

var errNodeNotCaughtUp = errors.New("the node is behind")

// addVoter waits until the node has caught up, and then promotes it.
func (n *Node) addVoter(ctx context.Context, req request.AddVoter) error {
	for {
		err := n.withMembershipLock(ctx, func(ctx context.Context) error { return n.promoteToVoter(ctx, req) })
		if !errors.Is(err, errNodeNotCaughtUp) {
			return err
		}
		if !chans.Sleep(ctx, joinRetryInterval) {
			return fmt.Errorf("node %d has not caught up with the metadata: %w", req.Node, ctx.Err())
		}
	}
}

func (n *Node) promoteToVoter(ctx context.Context, req request.AddVoter) error {
	r, id := n.raftMembers(), req.Node
	s, member := r.find(func(s raftMember) bool { return s.node == id && !s.obsolete })
	record, _ := n.Image().Node(id)
	switch {
	case slices.Contains(r.voterIDs(), id):
		return request.Refuse(request.ErrDuplicateVoter, "Node %d is a voter already.", id)
	case !member || n.quorum.Progress(s.server).Failing:
		return request.Refuse(request.ErrInvalidRequest,
			"Node %d is not running in this cluster. Start it first; it joins as an observer.", id)
	case !req.Directory.IsZero() && req.Directory != record.Directory:
		return request.Refuse(request.ErrInvalidRequest, "Node %d has the metadata directory %s, not %s.",
			id, record.Directory, req.Directory)
	case !s.hasControllerRole:
		return request.Refuse(request.ErrInvalidRequest,
			"Node %d lacks the controller role. Add it to process.roles and restart the node.", id)
	case !s.caughtUp:
		return errNodeNotCaughtUp
	}
	if req.Address != "" && !sameAddress(req.Address, record.Address) {
		return request.Refuse(request.ErrInvalidRequest, "Node %d has its controller listener at %s, not %s.",
			id, record.Address, req.Address)
	}
	record.Demoted = false
	if err := n.registerNode(ctx, record); err != nil {
		return err
	}
	return n.commitMemberChange(promoteMember, s)
}

// sameAddress reports whether two host:port addresses match. It compares only the ports, because a
// host can have many names and Kafka's tool sends localhost for a listener without a host.
func sameAddress(a, b string) bool {
	return a[strings.LastIndexByte(a, ':')+1:] == b[strings.LastIndexByte(b, ':')+1:]
}

// removeVoter demotes a voter to an observer. It first records the demotion, so that a later controller can complete
// it.
func (n *Node) removeVoter(ctx context.Context, req request.RemoveVoter) error {
	r, id := n.raftMembers(), req.Node
	s, ok := r.find(func(s raftMember) bool { return s.node == id && s.voter })
	switch {
	case !ok:
		return request.Refuse(request.ErrUnknownVoter, "Node %d is not a voter. The voters are %s.",
			id, cluster.JoinIDs(r.voterIDs()))
	case !req.Directory.IsZero() && req.Directory != directoryIDFromServerID(s.server):
		return request.Refuse(request.ErrUnknownVoter, "Voter %d has the metadata directory %s, not %s.",
			id, directoryIDFromServerID(s.server), req.Directory)
	case len(r.voterIDs()) == 1:
		return request.Refuse(request.ErrInvalidRequest, "Node %d is the only voter. Add another one first.", id)
	case !r.hasMajorityWithout(s):
		return request.Refuse(request.ErrInvalidRequest,
			"Without node %d, too few voters would be running to elect a controller. Start or remove the stopped ones first.",
			id)
	}
	if record, ok := n.Image().Node(id); ok {
		record.Demoted = true
		if err := n.registerNode(ctx, record); err != nil {
			return err
		}
	}
	return n.commitMemberChange(demoteMember, s)
}

// unregister forgets a stopped broker, and removes it from Raft if it is an observer. A former broker that runs or
// votes loses only its registration as a broker.
func (n *Node) unregister(ctx context.Context, req request.UnregisterBroker) error {
	id := req.Broker
	servers := slices.DeleteFunc(n.raftMembers(), func(s raftMember) bool { return s.node != id })
	if err := n.mayUnregister(id, servers); err != nil {
		return err
	}
	if n.Image().IsFormerBroker(id) {
		// The controller then removes only the broker's registration, and the node's at a second request.
		_, stays := servers.find(func(s raftMember) bool { return s.live || s.voter })
		if _, err := n.loop.submit(ctx, req, n.failed); err != nil || stays {
			return err
		}
	}
	if _, err := n.loop.submit(ctx, req, n.failed); err != nil {
		return err
	}
	delete(n.members.replacedVoters, id)
	for _, s := range servers {
		if s.voter {
			continue
		}
		if err := n.commitMemberChange(removeMember, s); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) mayUnregister(id cluster.BrokerID, servers raftMembers) error {
	_, broker := n.Image().Broker(id)
	_, live := servers.find(func(s raftMember) bool { return s.live })
	switch {
	case broker || !n.Image().Clustered(): // the controller validates the request itself
	case len(servers.voterIDs()) > 0:
		return request.Refuse(request.ErrInvalidRequest, "Node %d is a voter. Remove it from the voters first.", id)
	case live:
		return request.Refuse(request.ErrInvalidRequest, "Node %d is running. Stop it before it is unregistered.", id)
	}
	return nil
}
