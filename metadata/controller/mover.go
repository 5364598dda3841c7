package controller

import (
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

const (
	// downBrokerTimeout is how long replica moves wait for a broker that is down, so that a restart does not cause replanning.
	downBrokerTimeout = 30 * time.Second
	// moveReplanInterval is how long the controller waits before planning again after a plan with no replica moves.
	moveReplanInterval = time.Second
	// partitionSizesRetryInterval is how long to wait before replanning replica moves if the partition sizes were unavailable.
	partitionSizesRetryInterval = 10 * time.Second
)

// replicaMoveState is the in-memory progress of rebalances and broker drains. The requests for them are stored in the image.
type replicaMoveState struct {
	plan        *Plan // nil if a new plan is needed
	pendingPlan *Plan // the plan that is being computed, if any
	sizes       request.Sizes
	down        map[cluster.BrokerID]brokerOutage
	// recovered is when a broker last came back.
	recovered time.Time
}

type brokerOutage struct {
	since time.Time
	// accepted says that an operator changed a rebalance or drain during the outage, so moves do not wait for it.
	accepted bool
}

// Plan holds the replica moves of a rebalance or drain that have not started yet. See Output.Plan.
type Plan struct {
	members     []placement.Member
	rebalancing bool
	made        time.Time
	// noRunningMoves is true if no replica move started by the controller was running when the plan was made. A move that was
	// cancelled in that same tick counts as running.
	noRunningMoves bool

	moves []placement.Move
	stuck []placement.StuckReplica
	room  placement.Capacity // the brokers' capacity before the moves
	sizes request.Sizes
	// empty is true if planning found nothing to move. It is false for a plan whose moves have all been started.
	empty bool
	// catchingUp says that replicas were still catching up when the plan was made.
	catchingUp bool
	// idle says that there is no rebalance, and that the leaving brokers have no replicas.
	idle bool
}

// discardPlan discards the planned replica moves after a rebalance or drain has changed.
func (v *replicaMoveState) discardPlan(sizes request.Sizes) {
	v.plan = nil
	v.pendingPlan = nil
	v.sizes = sizes
	for id, o := range v.down {
		v.down[id] = brokerOutage{since: o.since, accepted: true}
	}
}

// SetPlan receives the result of Output.Plan. The next tick acts on it.
func (c *Controller) SetPlan(p *Plan) {
	if v := &c.mover; c.active && v.pendingPlan == p {
		v.plan = p
		v.pendingPlan = nil
		v.sizes = p.sizes
	}
}

func (c *Controller) autoRebalanceConfig() config.AutoRebalance {
	return config.EffectiveAutoRebalance(config.Layers{
		Broker: c.img.BrokerConfig(c.cfg.Node), Cluster: c.img.BrokerConfig(cluster.NoBroker), Static: c.cfg.Broker.Static,
	})
}

func (c *Controller) trackBrokerOutages() {
	v := &c.mover
	for id := range v.down {
		if b, ok := c.img.Broker(id); !ok || b.Active() {
			delete(v.down, id)
			v.recovered = c.now
		}
	}
	for _, b := range c.img.Brokers() {
		if _, known := v.down[b.ID]; !known && !b.Active() {
			v.down[b.ID] = brokerOutage{since: c.now}
		}
	}
}

// leavingBrokers returns the brokers whose replicas must move away: drained, or down for auto.rebalance.replace.after.ms.
func (c *Controller) leavingBrokers(auto config.AutoRebalance) []cluster.BrokerID {
	var gone []cluster.BrokerID
	for _, b := range c.img.Brokers() {
		if o, down := c.mover.down[b.ID]; down && b.Fenced && c.now.Sub(o.since) >= auto.ReplaceAfter {
			gone = append(gone, b.ID)
		}
	}
	return union(c.img.Movement().Drained, gone)
}

// isWaitingForDownBroker reports whether a broker is down and moves still wait for its return.
func (c *Controller) isWaitingForDownBroker(id cluster.BrokerID) bool {
	o, down := c.mover.down[id]
	return down && !o.accepted && c.now.Sub(o.since) < downBrokerTimeout
}

// brokerBlockingRebalance returns a broker that went down recently, if any. A rebalance delays replanning while it may return.
func (c *Controller) brokerBlockingRebalance(leaving []cluster.BrokerID) (cluster.BrokerID, bool) {
	for _, b := range c.img.Brokers() {
		if c.isWaitingForDownBroker(b.ID) && !slices.Contains(leaving, b.ID) {
			return b.ID, true
		}
	}
	return cluster.NoBroker, false
}

// moveReplicas does one tick's work on rebalances and drains: it plans, starts and cancels moves.
func (c *Controller) moveReplicas() {
	if !c.img.Clustered() {
		return
	}
	c.trackBrokerOutages()
	m, auto := c.img.Movement(), c.autoRebalanceConfig()
	leaving := c.leavingBrokers(auto)
	if c.dirty || !auto.Enabled && !m.Rebalancing && len(leaving)+len(m.Moving) == 0 && m.Rate == 0 || c.img.MovementUnsupportedReason() != "" {
		return
	}
	m.Balanced = filter(m.Balanced, func(id cluster.BrokerID) bool { return c.img.AcceptsNewReplicas(id) && !slices.Contains(leaving, id) })
	if joined := without(c.brokersTakingReplicas(), m.Balanced); auto.Enabled && !m.Rebalancing && len(joined) > 0 {
		c.log.Info("rebalance started by auto.rebalance.enable", "brokers", joined)
		m.Rebalancing = true
	}
	s := &replicaMoveTick{Movement: m, c: c, leaving: leaving, replacing: auto.ReplaceAfter != config.Forever}
	s.pruneRunningMoves()
	_, held := c.brokerBlockingRebalance(leaving)
	held = held && m.Rebalancing
	if !held {
		c.replan(s.Movement, leaving)
	}
	if plan := c.mover.plan; plan != nil {
		plan.moves = s.startMoves(plan.moves)
		if plan.empty && plan.noRunningMoves && len(s.Moving) == 0 && !held {
			s.finishRebalanceOrDrain(plan)
		}
	}
	s.propose()
}

func (c *Controller) brokersTakingReplicas() (ids []cluster.BrokerID) {
	for _, b := range c.img.Brokers() {
		if b.Active() && c.img.AcceptsNewReplicas(b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// replan requests a new plan of replica moves if the brokers have changed, or the last plan is exhausted or lacks sizes.
func (c *Controller) replan(m request.Movement, leaving []cluster.BrokerID) {
	v, members := &c.mover, moves.Members(c.img, leaving)
	if p := v.plan; p != nil && (p.rebalancing != m.Rebalancing || !slices.Equal(p.members, members)) {
		v.plan = nil
	}
	if v.pendingPlan != nil {
		return
	}
	if p := v.plan; p != nil {
		ended := len(m.Moving) == 0 && (!p.empty || !p.noRunningMoves)
		age := c.now.Sub(p.made)
		if len(p.moves) > 0 && (p.sizes != nil || age < partitionSizesRetryInterval) || len(p.moves) == 0 && !ended && age < moveReplanInterval {
			return
		}
	}
	p := &Plan{members: members, rebalancing: m.Rebalancing, made: c.now, noRunningMoves: len(c.img.Movement().Moving) == 0, sizes: v.sizes}
	img, limits := c.img, c.replicaLimits()
	v.pendingPlan = p
	c.out.Plan = func(askSizes func() request.Sizes) *Plan {
		p.room = moves.Capacity(img, limits)
		p.computeMoves(img, leaving, askSizes)
		return p
	}
}

// computeMoves plans the moves. It calls askSizes if no operator has sent partition sizes, as on a
// new controller or in an automatic rebalance.
func (p *Plan) computeMoves(img *image.Image, leaving []cluster.BrokerID, askSizes func() request.Sizes) {
	if !p.rebalancing && !slices.ContainsFunc(leaving, func(id cluster.BrokerID) bool { return moves.ReplicaCount(img, id) > 0 }) {
		p.idle, p.empty = true, true
		return
	}
	if p.sizes == nil {
		p.sizes = askSizes()
	}
	var made placement.Plan
	partitions := moves.Partitions(img, leaving, p.sizes)
	if p.rebalancing {
		made, p.catchingUp = placement.Rebalance(p.members, partitions, p.room), moves.AnyReplicaCatchingUp(img)
	} else {
		made = placement.Drain(p.members, partitions, p.room)
	}
	p.moves = made.Moves
	p.stuck = made.Stuck
	p.empty = len(made.Moves) == 0
}
