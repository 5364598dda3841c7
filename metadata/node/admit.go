package node

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/clocks"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/state"
)

const joinMethod = "quorum.join"

// joinStage is how far a node has come in joining the cluster.
type joinStage string

const (
	stageRequestingPermission joinStage = "applying"  // the node has no metadata, and asks whether it may join
	stageFollowing            joinStage = "following" // the node runs Raft and wants the log
	stageCaughtUp             joinStage = "caughtUp"  // the node has the log and may become a voter
)

type joinRequest struct {
	Info  nodeInfo  `json:"card"`
	Stage joinStage `json:"stage"`
	// History and Voters come from the joining node's metadata.
	History state.History      `json:"history"`
	Voters  []cluster.BrokerID `json:"voters"`
}

type joinReply struct {
	Info    nodeInfo `json:"card"`
	Refusal string   `json:"refusal,omitempty"` // why the join is permanently refused; retriable failures are RPC errors
	// Diverged makes the joining node stop until an operator tells it to rejoin.
	Diverged bool `json:"diverged,omitempty"`
	// Median is of the nodes' clocks. It is nil in a cluster of fewer than three nodes.
	Median *clocks.Median `json:"median,omitempty"`
}

func (n *Node) serveJoin(ctx context.Context, _ peer.Identity, req joinRequest) (joinReply, error) {
	report := clocks.Instant{Wall: req.Info.Clock, Uptime: n.clock.instant().Uptime}
	err := n.admitNode(ctx, &req)
	if errors.Is(err, errDivergedFromMajority) || errors.Is(err, errGivenUp) {
		n.warn(fmt.Sprintf("node %d at %s was refused: %v", req.Info.Node.ID, req.Info.Node.Address, err))
		return joinReply{Info: n.localInfo(), Diverged: true}, nil
	}
	if refusal, ok := errors.AsType[*ConfigError](err); ok {
		n.warn(fmt.Sprintf("node %d at %s was refused: %v", req.Info.Node.ID, req.Info.Node.Address, refusal))
		return joinReply{Refusal: refusal.Message}, nil
	}
	reply := joinReply{Info: n.localInfo()}
	if err == nil && req.Stage != stageRequestingPermission {
		reply.Median = n.countClock(req.Info.Node.ID, report)
	}
	return reply, err
}

// serveOwnJoin is serveJoin for the controller's own request.
func (n *Node) serveOwnJoin(ctx context.Context, req joinRequest) (joinReply, error) {
	reply := joinReply{Info: req.Info}
	// Count the clock first. A change of the membership that keeps failing must not keep the clock in doubt.
	if n.checkActiveController() == nil {
		n.countClock(n.id, n.clock.instant())
	}
	return reply, n.admitNode(ctx, &req)
}

func (n *Node) countClock(from cluster.BrokerID, report clocks.Instant) *clocks.Median {
	return n.clock.countReport(n.id, from, report, len(n.Image().Nodes()))
}

// checkActiveController returns an error unless this node is the active controller. Its image then
// includes all changes that earlier controllers committed.
func (n *Node) checkActiveController() error {
	if n.members.running.Load() && n.members.ctx.Err() == nil {
		if t, _ := n.quorum.Leadership(); t.Leader && uint64(n.Image().ControllerEpoch()) == t.Term {
			return nil
		}
	}
	return errNoActiveController
}

// withMembershipLock runs a change of the membership on the active controller, one at a time. A
// change that has begun goes on if the caller gives up.
func (n *Node) withMembershipLock(ctx context.Context, change func(context.Context) error) error {
	m := &n.members
	select {
	case m.changeLock <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	case <-m.ctx.Done():
		return n.checkActiveController()
	}
	done := make(chan error, 1)
	go func() {
		// This goroutine releases the lock. If a caller did so on giving up, a second change could start beside this one.
		defer func() { <-m.changeLock }()
		// The controller's role may have moved during the wait for the lock.
		err := n.checkActiveController()
		if err == nil {
			err = change(m.ctx)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, ctx.Err())
	case <-n.failed:
		return fmt.Errorf("%w: the node has failed", request.ErrOutcomeUnknown)
	}
}

// admitNode handles a join request on the controller: it checks the node and adds it to the quorum.
func (n *Node) admitNode(ctx context.Context, req *joinRequest) error {
	if err := n.checkActiveController(); err != nil {
		return err
	}
	self, c := n.localInfo(), &req.Info
	// A node that asks for permission discards its metadata next, and returns with a new directory id.
	if req.Stage != stageRequestingPermission && self.GivenUp.has(c.raftServerID()) {
		return errGivenUp
	}
	if c.Process != self.Process {
		if err := n.checkJoiner(ctx, &self, c); err != nil {
			return err
		}
	}
	if req.Stage == stageRequestingPermission {
		return n.checkNewNodeConfig(ctx, &self, req)
	}
	if c.ClusterID != self.ClusterID || c.Node.Directory.IsZero() {
		return errors.New("the node has not applied to this cluster")
	}
	if err := n.checkJoinerHistory(req); err != nil {
		return err
	}
	return n.withMembershipLock(ctx, func(ctx context.Context) error {
		if err := n.addMember(ctx, &self, c); err != nil {
			return err
		}
		if req.Stage != stageCaughtUp {
			delete(n.members.applicants, c.raftServerID())
			return nil
		}
		n.members.applicants[c.raftServerID()] = c.isConfiguredVoter()
		return n.reconcileMembers(c.raftServerID())
	})
}

// checkJoiner checks that a joining process is recent enough, is reachable, and has a node id that no other process
// uses.
func (n *Node) checkJoiner(ctx context.Context, self, joiner *nodeInfo) error {
	m := &n.members
	img := n.Image()
	id := joiner.Node.ID
	if err := checkRelease(self, joiner); err != nil {
		return err
	}
	if level := img.Level(); joiner.Node.MaxLevel < level {
		return configErrorf(
			"the cluster needs level %d of %s, but version %s on node %d supports only level %d: install version %s or later",
			level, image.VersionFeature, command.ReleaseOf(joiner.Node.MaxLevel), id, joiner.Node.MaxLevel,
			command.ReleaseOf(level))
	}
	if id == n.id {
		return duplicateIDError(id, self.Node.Address)
	}
	if !img.Clustered() && !m.joinable.Load() {
		return errors.New("it is still starting")
	}
	known, registered := img.Node(id)
	m.mu.Lock()
	checked := m.checked[id] == joiner.Process
	m.mu.Unlock()
	if checked && known.Address == joiner.Node.Address && known.Directory == joiner.Node.Directory {
		return nil
	}
	if v, ok := n.cfg.Broker.Voter(int32(id)); ok && !registered {
		known.Address = v.Address()
	}
	if err := n.verifyJoinerAddress(ctx, joiner, known.Address); err != nil {
		return err
	}
	if slices.ContainsFunc(n.raftMembers(), func(s raftMember) bool {
		return s.node == id && s.server != joiner.raftServerID() && s.live
	}) {
		return fmt.Errorf("node %d still answers with its former metadata directory", id)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checked[id] = joiner.Process
	return nil
}

// verifyJoinerAddress connects back to a joining node, first at its former address and then at the
// one that it advertises. It fails if another process answers with that node id.
func (n *Node) verifyJoinerAddress(ctx context.Context, joiner *nodeInfo, formerAddress string) error {
	id := joiner.Node.ID
	places := []string{formerAddress, joiner.Node.Address}
	if v, ok := n.cfg.Broker.Voter(int32(id)); ok {
		places = append(places, v.Address())
	}
	member, registered := n.Image().Node(id)
	memberTimedOut := false
	for _, address := range slices.Compact(places) {
		if address == "" {
			continue
		}
		switch found, err := n.exchangeNodeInfo(ctx, address); {
		case isProbeTimeout(err) && registered && member.Address == joiner.Node.Address:
			memberTimedOut = true
		case err != nil || found.Node.ID != id:
		case found.Process == joiner.Process:
			return nil
		default:
			return duplicateIDError(id, address)
		}
	}
	if memberTimedOut {
		return fmt.Errorf("it cannot reach node %d at %s in time: check the firewall, and the load of both nodes",
			id, joiner.Node.Address)
	}
	return fmt.Errorf(
		"it cannot reach node %d at %s: check the firewall, listeners, advertised.listeners and controller.quorum.voters",
		id, joiner.Node.Address)
}

// checkNewNodeConfig checks the configuration of a node without metadata.
func (n *Node) checkNewNodeConfig(ctx context.Context, self *nodeInfo, req *joinRequest) error {
	c, voters := &req.Info, n.raftMembers().voterIDs()
	_, known := n.Image().Node(c.Node.ID)
	agrees := slices.Equal(c.Voters, self.Voters) || slices.Equal(c.Voters, voters) || (known && len(self.Voters) == 0)
	if c.isConfiguredVoter() && !agrees {
		if len(self.Voters) > 0 {
			voters = self.Voters
		}
		return configErrorf(
			"the voters disagree: controller.quorum.voters names nodes %s on node %d, but the controller, node %d, has %s; "+
				"set the same list on every node (a node that is not in it joins as an observer, and `strandline cluster add-voter` gives it a vote)",
			cluster.JoinIDs(c.Voters),
			c.Node.ID,
			n.id,
			cluster.JoinIDs(voters),
		)
	}
	for _, b := range n.Image().Brokers() {
		if _, ok := b.Listener(c.InterBroker); !ok && !b.Fenced && b.ID != c.Node.ID && b.ID != n.id &&
			len(c.Listeners) > 0 {
			return configErrorf("%s", describeMissingListener(c.Node.ID, b.ID, c.InterBroker))
		}
	}
	if n.cfg.CheckJoin == nil {
		return nil
	}
	return classifyCheckJoinError(ctx, n.cfg.CheckJoin(ctx, c.Node))
}

// addMember registers a node and then adds it to Raft as a non-voting observer. Raft must be changed last (D7).
func (n *Node) addMember(ctx context.Context, self, joiner *nodeInfo) error {
	if !n.Image().Clustered() {
		if err := n.markDirectoriesClustered(); err != nil {
			return err
		}
	}
	member := slices.ContainsFunc(n.raftMembers(), func(s raftMember) bool { return s.server == joiner.raftServerID() })
	for _, r := range []request.Node{self.Node, joiner.Node} {
		old, registered := n.Image().Node(r.ID)
		// Keep an operator's demotion. A configured voter that returns after being removed and unregistered also counts as
		// demoted, although its registration no longer exists to say so.
		unknownJoiner := r.ID == joiner.Node.ID && !registered && !member
		removedVoter := unknownJoiner && joiner.Returning && joiner.isConfiguredVoter()
		r.Demoted = old.Demoted || removedVoter
		if err := n.registerNode(ctx, r); err != nil {
			return err
		}
	}
	if member {
		return nil
	}
	n.log.Info("a node joins as an observer", "node", joiner.Node.ID, "address", joiner.Node.Address)
	return n.quorum.AddObserver(joiner.raftServerID())
}

// registerNode registers a node unless the image has the same registration already.
func (n *Node) registerNode(ctx context.Context, r request.Node) error {
	if old, _ := n.Image().Node(r.ID); reflect.DeepEqual(old, r) {
		return nil
	}
	_, err := n.loop.submit(ctx, request.RegisterNode{Node: r}, n.failed)
	return err
}

// markDirectoriesClustered converts all directories to the multi-node format, which older releases refuse to open. The
// metadata directory is converted first. If it is ever found unconverted beside converted log directories, it must be
// an old copy.
func (n *Node) markDirectoriesClustered() error {
	if err := n.dir.markClustered(); err != nil || n.cfg.Logs == nil {
		return err
	}
	return n.cfg.Logs.MarkClustered()
}
