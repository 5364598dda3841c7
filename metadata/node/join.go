package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strandline/internal/metaprops"
	"strandline/internal/peer"
	"strandline/metadata/config"
)

const (
	// joinMax bounds one request to join, and one wait to catch up.
	joinMax = 30 * time.Second
	// announceEvery is how often a member repeats its join request to the controller.
	announceEvery = 2 * time.Second
	// assembleMax bounds how long a cluster's first node waits for the other voters to join.
	assembleMax = 15 * time.Second
)

// look probes the other nodes. It fails if this node's id is in use, or they are another cluster.
func (n *Node) look(ctx context.Context) (*view, error) {
	v := n.survey(ctx)
	if s, ok := v.twin(); ok {
		return v, duplicate(n.id, s.at.Address)
	}
	// A lone broker would serve at once, so one node of another cluster is enough to refuse its start.
	if text, outnumbered := v.stranger(); outnumbered || text != "" && !n.dir.clustered() {
		e := n.dir.refuse(ErrForeign, "it belongs to cluster.id %s, but %s", v.self.ClusterID, text)
		e.Remedy = "two clusters cannot merge: correct controller.quorum.voters, or give this node empty directories to join the other"
		return v, e
	}
	return v, nil
}

// findCluster makes one attempt to found or join a cluster, for a node without metadata. On success
// it writes meta.properties: in the single-node format for a founder, else in the cluster format.
func (n *Node) findCluster(ctx context.Context) error {
	v, err := n.look(ctx)
	if err == nil {
		err = v.fits()
	}
	joinsOnly := len(n.cfg.Broker.BootstrapServers) > 0
	n.members.mu.Lock()
	if n.members.self.Founder = ""; err == nil {
		n.members.self.Founder = v.founder()
	}
	n.members.mu.Unlock()
	controller, known := v.controller()
	switch {
	case err != nil:
		return err
	case known:
		return n.apply(ctx, controller)
	case v.self.ClusterID != "" || len(v.members()) > 0:
		return errors.New("the cluster has no controller, which needs a majority of the voters with their metadata" + v.obstacles())
	case joinsOnly && v.alone() && n.cfg.Broker.HasRole(config.RoleController), !joinsOnly && v.unanimous():
		return n.dir.found(n.id)
	case joinsOnly:
		return errors.New("controller.quorum.bootstrap.servers only joins a running cluster, a new one needs controller.quorum.voters instead" + v.obstacles())
	}
	return errors.New("a new cluster forms once every node in controller.quorum.voters has started" + v.obstacles())
}

// apply asks whether this node may join, before anything is written on either side.
func (n *Node) apply(ctx context.Context, controller peer.Endpoint) (err error) {
	req := joinRequest{Stage: applying}
	reply, err := n.askToJoin(ctx, controller, req)
	if err != nil {
		return err
	}
	n.log.Info("joining a cluster", "cluster.id", reply.Card.ClusterID, "controller", controller.Node)
	if err := n.dir.discard(); err != nil {
		return err
	}
	return n.dir.name(n.id, reply.Card.ClusterID, metaprops.ClusterFormat)
}

// hookError makes an error of Config.CheckJoin permanent, unless a retry may help.
func hookError(ctx context.Context, err error) error {
	if err == nil || errors.Is(err, ErrNotYet) || ctx.Err() != nil {
		return err
	}
	return misfit("%v", err)
}

func (n *Node) askToJoin(ctx context.Context, controller peer.Endpoint, req joinRequest) (reply joinReply, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinMax)
	defer cancel()
	req = n.introduce(req)
	if req.Card.Running && n.quorum.Leader() == req.Card.server() {
		return joinReply{Card: req.Card}, n.admit(ctx, &req)
	}
	reply, err = peer.Call[joinReply](ctx, n.cfg.Mesh, controller, joinMethod, req)
	switch {
	case err != nil:
		return reply, fmt.Errorf("asking the controller, node %d: %w", controller.Node, err)
	case reply.Diverged:
		return reply, n.dir.condemn(controller.Node)
	case reply.Refusal != "":
		return reply, misfit("%s", reply.Refusal)
	}
	if controller.Node != n.id {
		n.reach(controller)
	}
	return reply, nil
}

// announce tells the controller about this node, which makes or keeps it a member.
// If that fails, look finds the controller through the other nodes.
func (n *Node) announce(ctx context.Context, at stage, look func(context.Context) (*view, error)) error {
	changed := n.quorum.LeaderChanged()
	if controller, known := n.controllerEndpoint(); known || controller.Node == n.id {
		if err := n.tell(ctx, controller, at, changed); err == nil || final(err) || controller.Node == n.id {
			return err
		}
	}
	v, err := look(ctx)
	if err != nil {
		return err
	}
	controller, known := v.controller()
	if !known {
		return errors.New("the cluster has no controller, which needs a majority of the voters" + v.obstacles())
	}
	return n.tell(ctx, controller, at, n.quorum.LeaderChanged())
}

// tell sends one join request to the controller. It gives up when the controller changes,
// since the old one may be frozen.
func (n *Node) tell(ctx context.Context, controller peer.Endpoint, at stage, changed <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	reply, err := n.askToJoin(ctx, controller, joinRequest{Stage: at})
	if err != nil {
		return err
	}
	self := n.card()
	n.warn(clocksDiffer(&self, &reply.Card))
	n.warn(listenersDiffer(&self, &reply.Card))
	if at == following {
		n.warn(votersDiffer(&self, &reply.Card))
	}
	return nil
}

// enter makes this node a member whose image is up to date, and a voter if it is to be one.
func (n *Node) enter(ctx context.Context) error {
	return n.persist(ctx, func(ctx context.Context) error {
		if err := n.announce(ctx, following, n.look); err != nil {
			return err
		}
		bounded, cancel := context.WithTimeout(ctx, 2*announceEvery)
		defer cancel()
		if err := n.CatchUp(bounded); err != nil {
			return fmt.Errorf("catching up with the cluster's metadata: %w", err)
		}
		if err := n.finishRejoin(ctx); err != nil {
			return err
		}
		return n.announce(ctx, caughtUp, n.look)
	})
}

// stay repeats this node's join request until the node closes. A new controller thereby
// finishes the changes of membership that its predecessor began.
func (n *Node) stay() {
	ctx := n.members.ctx
	look := func(ctx context.Context) (*view, error) { return n.survey(ctx), nil }
	for failures := 0; ; {
		n.contest(ctx)
		select {
		case <-ctx.Done():
			return
		case <-n.quorum.LeaderChanged():
		case <-time.After(announceEvery):
		}
		if !n.Image().Clustered() {
			continue
		}
		switch err := n.announce(ctx, caughtUp, look); {
		case err == nil || ctx.Err() != nil:
			failures = 0
		case final(err) && n.cfg.Fatal != nil:
			n.fatal()(err) // this node has diverged, or another process has taken its place
			return
		default:
			if failures++; failures > 3 {
				n.warn(err.Error())
			}
		}
	}
}

// Assemble lets other nodes join a lone broker. Call it once the metadata matches the
// logs, because only a lone broker can repair it. The founder of a new cluster also
// waits here, for a bounded time, until the other voters have their votes.
func (n *Node) Assemble(ctx context.Context) error {
	n.members.joinable.Store(true)
	if !n.members.founded {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, assembleMax)
	defer cancel()
	err := n.persist(bounded, func(context.Context) error {
		if have, want := n.roster().voterIDs(), n.card().Voters; !slices.Equal(have, want) {
			return fmt.Errorf("of the voters %s, only %s can vote so far", idList(want), idList(have))
		}
		return nil
	})
	if err != nil && ctx.Err() == nil {
		n.log.Warn("going on before all voters have joined; their logs say what they wait for", "voters", idList(n.roster().voterIDs()))
	}
	return ctx.Err()
}
