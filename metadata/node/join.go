package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/metaprops"
	"strandline/internal/peer"
	"strandline/metadata/config"
)

const (
	// joinTimeout bounds one request to join, and one wait to catch up.
	joinTimeout = 30 * time.Second
	// joinRequestRepeatInterval is how often a member repeats its join request to the controller.
	joinRequestRepeatInterval = 2 * time.Second
	// initialVotersTimeout bounds how long a cluster's first node waits for the other voters to join.
	initialVotersTimeout = 15 * time.Second

	noQuorumRemedy = "; start the missing voters; " + cluster.LastResortWithoutQuorum
)

// probeAndCheckIdentity probes the other nodes. It fails if this node's id is in use, they are another cluster, one of
// them is too old, or they have given its metadata up.
func (n *Node) probeAndCheckIdentity(ctx context.Context) (*probeRound, error) {
	v := n.probeNodes(ctx)
	if s, ok := v.findDuplicateID(); ok {
		return v, duplicateIDError(n.id, s.at.Address)
	}
	// A single-node broker would serve clients immediately, so refuse to start if even one probed node is in another
	// cluster.
	if text, outnumbered := v.describeOtherCluster(); outnumbered || (text != "" && !n.dir.clustered()) {
		e := n.dir.dirErrorf(ErrForeignDirectory, "it belongs to cluster.id %s, but %s", v.self.ClusterID, text)
		e.Remedy = "two clusters cannot merge: correct controller.quorum.voters, or give this node empty directories to join the other"
		return v, e
	}
	for _, c := range v.otherNodes() {
		if err := checkRelease(&v.self, &c); err != nil {
			return v, err
		}
		if !v.self.Joining && c.GivenUp.excludes(&v.self) {
			return v, n.dir.markDiverged(givenUpReason(c.Node.ID))
		}
	}
	return v, nil
}

// findCluster makes one attempt to create or join a cluster, for a node without metadata. On success it writes
// meta.properties, in the single-node format if it created the cluster and in the multi-node format if it joined.
func (n *Node) findCluster(ctx context.Context) error {
	v, err := n.probeAndCheckIdentity(ctx)
	if err == nil {
		err = v.checkCompatible()
	}
	joinsOnly := len(n.cfg.Broker.BootstrapServers) > 0
	n.members.mu.Lock()
	n.members.self.Founder = ""
	if err == nil {
		n.members.self.Founder = v.processAllowedToCreateCluster()
	}
	n.members.mu.Unlock()
	controller, known := v.controller()
	switch {
	case err != nil:
		return err
	case known:
		return n.requestJoinPermission(ctx, controller)
	case v.self.ClusterID != "" || len(v.members()) > 0:
		return errors.New("the cluster has no controller, which needs a majority of the voters with their metadata" +
			v.describeProblems() + noQuorumRemedy)
	case joinsOnly && v.reachedOnlySelf() && n.cfg.Broker.HasRole(config.RoleController),
		!joinsOnly && v.mayCreateCluster():
		return n.dir.initNewCluster(n.id)
	case joinsOnly:
		return errors.New(
			"controller.quorum.bootstrap.servers only joins a running cluster, a new one needs controller.quorum.voters instead" +
				v.describeProblems(),
		)
	}
	return errors.New("a new cluster forms once every node in controller.quorum.voters has started" +
		v.describeProblems())
}

// requestJoinPermission asks whether this node may join, before anything is written on either side.
func (n *Node) requestJoinPermission(ctx context.Context, controller peer.Endpoint) (err error) {
	req := joinRequest{Stage: stageRequestingPermission}
	reply, err := n.askToJoin(ctx, controller, req)
	if err != nil {
		return err
	}
	n.log.Info("joining a cluster", "cluster.id", reply.Info.ClusterID, "controller", controller.Node)
	// Discard the old metadata only now that a controller has agreed. If no cluster answers, it may be the last copy.
	if err := n.dir.discardMetadata(); err != nil {
		return err
	}
	return n.dir.assignIdentity(n.id, reply.Info.ClusterID, metaprops.ClusterFormat)
}

// classifyCheckJoinError makes an error of Config.CheckJoin permanent, unless a retry may help.
func classifyCheckJoinError(ctx context.Context, err error) error {
	if err == nil || errors.Is(err, ErrCannotJoinYet) || ctx.Err() != nil {
		return err
	}
	return configErrorf("%v", err)
}

func (n *Node) askToJoin(ctx context.Context, controller peer.Endpoint, req joinRequest) (reply joinReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	req = n.fillJoinRequest(req)
	if req.Info.Running && n.quorum.Leader() == req.Info.raftServerID() {
		return n.serveOwnJoin(ctx, req)
	}
	sent := n.clock.instant()
	reply, err = peer.Call[joinReply](ctx, n.cfg.Mesh, controller, joinMethod, req)
	switch {
	case err != nil:
		return reply, fmt.Errorf("asking the controller, node %d: %w", controller.Node, err)
	case reply.Diverged:
		return reply, n.takeVerdict(controller.Node, &reply.Info)
	case reply.Refusal != "":
		return reply, configErrorf("%s", reply.Refusal)
	}
	if err := checkRelease(&req.Info, &reply.Info); err != nil {
		return reply, err
	}
	if controller.Node != n.id {
		n.recordReachable(controller)
	}
	n.clock.adoptReply(sent, &reply)
	return reply, nil
}

// announceToController sends the controller a join request, which adds this node to the cluster or confirms its
// membership. If the controller is unknown or the request fails, it calls probe to find the controller through the
// other nodes.
func (n *Node) announceToController(
	ctx context.Context, stage joinStage, probe func(context.Context) (*probeRound, error),
) error {
	changed := n.quorum.LeaderChanged()
	if controller, known := n.controllerEndpoint(); known || controller.Node == n.id {
		if err := n.sendJoinRequestUntilLeaderChanges(ctx, controller, stage, changed); err == nil || isPermanent(err) ||
			controller.Node == n.id {
			return err
		}
	}
	v, err := probe(ctx)
	if err != nil {
		return err
	}
	controller, known := v.controller()
	if !known {
		return errors.New("the cluster has no controller, which needs a majority of the voters" + v.describeProblems() +
			noQuorumRemedy)
	}
	return n.sendJoinRequestUntilLeaderChanges(ctx, controller, stage, n.quorum.LeaderChanged())
}

// sendJoinRequestUntilLeaderChanges sends one join request to the controller. It gives up when the controller changes,
// since the old one may be frozen.
func (n *Node) sendJoinRequestUntilLeaderChanges(
	ctx context.Context, controller peer.Endpoint, stage joinStage, leaderChanged <-chan struct{},
) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-leaderChanged:
			cancel()
		case <-ctx.Done():
		}
	}()
	reply, err := n.askToJoin(ctx, controller, joinRequest{Stage: stage})
	if err != nil {
		return err
	}
	self := n.localInfo()
	n.warn(describeClockSkew(&self, &reply.Info))
	n.warn(describeListenerMismatch(&self, &reply.Info))
	if stage == stageFollowing {
		n.warn(describeVoterMismatch(&self, &reply.Info))
	}
	return nil
}

// joinAndCatchUp joins the cluster, waits until the local image is up to date, and then reports that it is ready to be
// a voter.
func (n *Node) joinAndCatchUp(ctx context.Context) error {
	return n.retryStartupStep(ctx, func(ctx context.Context) error {
		if err := n.announceToController(ctx, stageFollowing, n.probeAndCheckIdentity); err != nil {
			return err
		}
		// Everything that deletes by age starts later, so it never has to trust this node's clock alone.
		if n.clock.view.Load().Awaited {
			return errors.New("the controller waits a few seconds for most nodes to report their clocks")
		}
		bounded, cancel := context.WithTimeout(ctx, 2*joinRequestRepeatInterval)
		defer cancel()
		if err := n.CatchUp(bounded); err != nil {
			return fmt.Errorf("catching up with the cluster's metadata: %w", err)
		}
		// Catch up first. finishRejoin takes logs that have seen a higher index than the image for diverged, so a lagging
		// image would have sound logs set aside.
		if err := n.finishRejoin(ctx); err != nil {
			return err
		}
		return n.announceToController(ctx, stageCaughtUp, n.probeAndCheckIdentity)
	})
}

// repeatJoinRequests repeats this node's join request until the node closes. A new controller thereby
// finishes the changes of membership that its predecessor began. Each request also compares the clocks.
func (n *Node) repeatJoinRequests() {
	ctx := n.members.ctx
	look := func(ctx context.Context) (*probeRound, error) { return n.probeNodes(ctx), nil }
	for failures := 0; ; {
		n.checkForOtherController(ctx)
		pause := joinRequestRepeatInterval
		if failures == 0 && n.clock.inDoubt() {
			pause = joinRetryInterval // the controller answers, and still waits for other nodes' clocks
		}
		select {
		case <-ctx.Done():
			return
		case <-n.quorum.LeaderChanged():
		case <-n.clock.exchangeWanted:
		case <-time.After(pause):
		}
		if !n.Image().Clustered() {
			continue
		}
		switch err := n.announceToController(ctx, stageCaughtUp, look); {
		case err == nil || ctx.Err() != nil:
			failures = 0
		case isPermanent(err) && n.cfg.Fatal != nil:
			n.fatalHandler()(err) // this node has diverged, or another process has taken its place
			return
		default:
			if failures++; failures > 3 {
				n.warn(err.Error())
			}
		}
	}
}

// AllowJoins lets other nodes join a single-node cluster. Call it only once the metadata matches the
// logs, because a mismatch cannot be repaired after a join. On the node that created a new cluster, it
// also waits for a limited time until the other configured voters have been promoted.
func (n *Node) AllowJoins(ctx context.Context) error {
	n.members.joinable.Store(true)
	if !n.members.founded {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, initialVotersTimeout)
	defer cancel()
	err := n.retryStartupStep(bounded, func(context.Context) error {
		if have, want := n.raftMembers().voterIDs(), n.localInfo().Voters; !slices.Equal(have, want) {
			return fmt.Errorf("of the voters %s, only %s can vote so far", cluster.JoinIDs(want), cluster.JoinIDs(have))
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		n.log.Warn("going on before all voters have joined; their logs say what they wait for",
			"voters", cluster.JoinIDs(n.raftMembers().voterIDs()))
	}
	return ctx.Err()
}
