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
	// brokerPatience is how long moves wait for a broker that is down. A restart then
	// changes no plan.
	brokerPatience = 30 * time.Second
	// replanEvery is the pause between plans that find nothing to move.
	replanEvery = time.Second
	// askAgain is how long a plan that was made without the partitions' sizes stays in use.
	askAgain = 10 * time.Second
)

// mover is the controller's in-memory state of rebalances and drains. Their goal is in the image.
type mover struct {
	plan    *Plan // nil if a new plan is needed
	ordered *Plan // the plan that is being computed, if any
	sizes   request.Sizes
	down    map[cluster.BrokerID]outage
	// recovered is when a broker last came back.
	recovered time.Time
}

type outage struct {
	since time.Time
	// accepted says that an operator changed a rebalance or drain during the outage, so moves do not wait for it.
	accepted bool
}

// Plan holds the moves that have not begun. See Output.Plan.
type Plan struct {
	members     []placement.Member
	rebalancing bool
	made        time.Time
	// quiet says that the image had none of the controller's moves when the plan was made.
	// Moves that the same tick cancels still count as running.
	quiet bool

	moves []placement.Move
	stuck []placement.Stuck
	room  placement.Room // the brokers' capacity before the moves
	sizes request.Sizes
	// empty says that the plan has never had a move.
	empty bool
	// early says that replicas were still catching up when the plan was made.
	early bool
	// idle says that there is no rebalance, and that the leaving brokers have no replicas.
	idle bool
}

// restart drops the plan after a change of the goal.
func (v *mover) restart(sizes request.Sizes) {
	v.plan, v.ordered, v.sizes = nil, nil, sizes
	for id, o := range v.down {
		v.down[id] = outage{since: o.since, accepted: true}
	}
}

// Planned receives the result of Output.Plan. The next tick acts on it.
func (c *Controller) Planned(p *Plan) {
	if v := &c.mover; c.active && v.ordered == p {
		v.plan, v.ordered, v.sizes = p, nil, p.sizes
	}
}

func (c *Controller) autoRebalance() config.AutoRebalance {
	return config.EffectiveAutoRebalance(config.Layers{
		Broker: c.img.BrokerConfig(c.cfg.Node), Cluster: c.img.BrokerConfig(cluster.NoBroker), Static: c.cfg.Broker.Static,
	})
}

func (c *Controller) noteOutages() {
	v := &c.mover
	for id := range v.down {
		if b, ok := c.img.Broker(id); !ok || b.Active() {
			delete(v.down, id)
			v.recovered = c.now
		}
	}
	for _, b := range c.img.Brokers() {
		if _, known := v.down[b.ID]; !known && !b.Active() {
			v.down[b.ID] = outage{since: c.now}
		}
	}
}

// leaving returns the drained brokers, and those down for auto.rebalance.replace.after.ms.
func (c *Controller) leaving(auto config.AutoRebalance) []cluster.BrokerID {
	var gone []cluster.BrokerID
	for _, b := range c.img.Brokers() {
		if o, down := c.mover.down[b.ID]; down && b.Fenced && c.now.Sub(o.since) >= auto.ReplaceAfter {
			gone = append(gone, b.ID)
		}
	}
	return union(c.img.Movement().Drained, gone)
}

// expected reports whether a broker is down and moves still wait for its return.
func (c *Controller) expected(id cluster.BrokerID) bool {
	o, down := c.mover.down[id]
	return down && !o.accepted && c.now.Sub(o.since) < brokerPatience
}

// heldBy finds a broker that a rebalance waits for before it plans again.
func (c *Controller) heldBy(leaving []cluster.BrokerID) (cluster.BrokerID, bool) {
	for _, b := range c.img.Brokers() {
		if c.expected(b.ID) && !slices.Contains(leaving, b.ID) {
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
	c.noteOutages()
	m, auto := c.img.Movement(), c.autoRebalance()
	leaving := c.leaving(auto)
	if c.dirty || !auto.Enabled && !m.Rebalancing && len(leaving)+len(m.Moving) == 0 && m.Rate == 0 || c.img.MovementObstacle() != "" {
		return
	}
	m.Balanced = filter(m.Balanced, func(id cluster.BrokerID) bool { return c.img.TakesReplicas(id) && !slices.Contains(leaving, id) })
	if joined := without(c.openBrokers(), m.Balanced); auto.Enabled && !m.Rebalancing && len(joined) > 0 {
		c.log.Info("rebalance started by auto.rebalance.enable", "brokers", joined)
		m.Rebalancing = true
	}
	s := &step{Movement: m, c: c, leaving: leaving, replacing: auto.ReplaceAfter != config.Forever}
	s.review()
	_, held := c.heldBy(leaving)
	held = held && m.Rebalancing
	if !held {
		c.replan(s.Movement, leaving)
	}
	if plan := c.mover.plan; plan != nil {
		plan.moves = s.begin(plan.moves)
		if plan.empty && plan.quiet && len(s.Moving) == 0 && !held {
			s.finish(plan)
		}
	}
	s.propose()
}

func (c *Controller) openBrokers() (ids []cluster.BrokerID) {
	for _, b := range c.img.Brokers() {
		if b.Active() && c.img.TakesReplicas(b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// replan requests a new plan if the brokers have changed, or if the last one is used up or lacks sizes.
func (c *Controller) replan(m request.Movement, leaving []cluster.BrokerID) {
	v, members := &c.mover, moves.Members(c.img, leaving)
	if p := v.plan; p != nil && (p.rebalancing != m.Rebalancing || !slices.Equal(p.members, members)) {
		v.plan = nil
	}
	if v.ordered != nil {
		return
	}
	if p := v.plan; p != nil {
		ended := len(m.Moving) == 0 && (!p.empty || !p.quiet)
		age := c.now.Sub(p.made)
		if len(p.moves) > 0 && (p.sizes != nil || age < askAgain) || len(p.moves) == 0 && !ended && age < replanEvery {
			return
		}
	}
	p := &Plan{members: members, rebalancing: m.Rebalancing, made: c.now, quiet: len(c.img.Movement().Moving) == 0, sizes: v.sizes}
	img, limits := c.img, c.replicaLimits()
	v.ordered = p
	c.out.Plan = func(askSizes func() request.Sizes) *Plan {
		p.room = moves.Room(img, limits)
		p.fill(img, leaving, askSizes)
		return p
	}
}

// fill plans the moves. It calls askSizes if no operator has sent partition sizes, as on a
// new controller or in an automatic rebalance.
func (p *Plan) fill(img *image.Image, leaving []cluster.BrokerID, askSizes func() request.Sizes) {
	if !p.rebalancing && !slices.ContainsFunc(leaving, func(id cluster.BrokerID) bool { return moves.Hosted(img, id) > 0 }) {
		p.idle, p.empty = true, true
		return
	}
	if p.sizes == nil {
		p.sizes = askSizes()
	}
	var made placement.Plan
	if partitions := moves.Partitions(img, leaving, p.sizes); p.rebalancing {
		made, p.early = placement.Rebalance(p.members, partitions, p.room), moves.CatchingUp(img)
	} else {
		made = placement.Drain(p.members, partitions, p.room)
	}
	p.moves, p.stuck, p.empty = made.Moves, made.Stuck, len(made.Moves) == 0
}
