package controller

import (
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/request"
)

// brokerSession tracks the heartbeats of an unfenced broker. It is kept in memory, for one controller epoch.
type brokerSession struct {
	epoch cluster.BrokerEpoch
	last  time.Time
	heard bool // a heartbeat has arrived in this controller epoch
	// stopping keeps a heartbeat that arrives late from undoing a controlled shutdown.
	stopping      bool
	stoppingSince time.Time
	condition     cluster.Condition
	onlyLate      bool // see request.Heartbeat
	unreached     []cluster.BrokerID
	reported      time.Time // when the last heartbeat arrived; unlike last, not adjusted for pauses of this node
	contact       time.Time // silence counts from here if that is after last; see fenceSilentBrokers
	unfitSince    time.Time // when the broker became unhealthy; see moveLeadershipOffUnhealthyBrokers
	replicaLimit  int       // maximum number of replicas on the broker; 0 if it has reported no limit
}

func (c *Controller) registerBroker(r request.RegisterBroker) Output {
	old, known := c.img.Broker(r.Broker)
	if err := c.checkRegistration(r, old); err != nil {
		return c.takeOutputWithResult(nil, err)
	}
	if !known || old.Incarnation != r.Incarnation {
		clean := known && r.PreviousEpoch >= 0 && r.PreviousEpoch == old.Epoch
		// an unknown broker that has replicas has lost their data
		unclean := !clean && (known || moves.ReplicaCount(c.img, r.Broker) > 0)
		if err := c.recordLostReplicas(old, r); err != nil {
			return c.takeOutputWithResult(nil, err)
		}
		if !known && c.img.Clustered() {
			c.joining[r.Broker] = c.now
		}
		delete(c.sessions, r.Broker)
		if err := c.propose([]command.Record{c.registrationRecord(r, unclean)}); err != nil {
			return c.takeOutputWithResult(nil, err)
		}
		c.log.Info(
			"broker registered",
			"broker",
			r.Broker,
			"incarnation",
			r.Incarnation.String(),
			"unclean",
			unclean,
			event.Key,
			event.Broker,
		)
		c.dirty = true
		c.reconcilePartitions()
	}
	return c.takeOutput(func(img *image.Image) (request.Result, error) {
		b, ok := img.Broker(r.Broker)
		if !ok || b.Incarnation != r.Incarnation {
			return nil, request.Refuse(request.ErrDuplicateBroker,
				"another incarnation of broker %d has registered since", r.Broker)
		}
		return request.BrokerRegistered{Epoch: b.Epoch}, nil
	})
}

func (c *Controller) checkRegistration(r request.RegisterBroker, old *image.Broker) error {
	if r.Broker < 0 || r.Incarnation == (cluster.IncarnationID{}) || len(r.Listeners) == 0 {
		return request.Refuse(request.ErrInvalidRequest, "a registration needs a node id, an incarnation id and listeners")
	}
	if len(r.LogDirs) == 0 {
		return request.Refuse(request.ErrInvalidRequest, "No directories specified in request")
	}
	for n, d := range r.LogDirs {
		if d.IsZero() {
			return request.Refuse(request.ErrInvalidRequest, "Reserved directory ID in request")
		}
		if slices.Contains(r.LogDirs[:n], d) {
			return request.Refuse(request.ErrInvalidRequest, "Duplicate directory ID in request")
		}
	}
	for _, b := range c.img.Brokers() {
		for _, d := range b.LogDirs {
			if b.ID != r.Broker && slices.Contains(r.LogDirs, d) {
				return request.Refuse(request.ErrInvalidRequest, "Broker %d is already registered with directory %s", b.ID, d)
			}
		}
	}
	features := c.img.Features()
	for _, name := range slices.Sorted(maps.Keys(features)) {
		level := features[name]
		if f := r.Features[name]; level > 0 && (level < f.Min || level > f.Max) {
			return request.Refuse(request.ErrUnsupportedFeatureLevel,
				"Unable to register because the broker does not support finalized version %d of %s. "+
					"The broker wants a version between %d and %d, inclusive.", level, name, f.Min, f.Max)
		}
	}
	// Refuse a second process with the same broker id while the registered process is alive. If they share a log
	// directory, the new process holds that directory's lock, which proves that the registered process has exited.
	if old != nil && old.Incarnation != r.Incarnation && !old.Fenced && c.alive(old) &&
		!slices.ContainsFunc(r.LogDirs, func(d cluster.DirectoryID) bool { return slices.Contains(old.LogDirs, d) }) {
		return request.Refuse(request.ErrDuplicateBroker,
			"Another broker is registered with that broker id. If the broker was "+
				"recently restarted this should self-resolve once the heartbeat manager expires the broker's session.")
	}
	return c.checkRegisteredProtection(r, old)
}

// alive reports whether the broker has sent this controller a heartbeat within the session timeout.
func (c *Controller) alive(b *image.Broker) bool {
	s := c.sessions[b.ID]
	return s != nil && s.epoch == b.Epoch && s.heard && c.now.Sub(s.last) < c.cfg.Broker.SessionTimeout
}

// requireBrokerWithEpoch returns a broker's registration, or ErrStaleBrokerEpoch if the broker is not registered with
// this epoch.
func (c *Controller) requireBrokerWithEpoch(id cluster.BrokerID, epoch cluster.BrokerEpoch) (*image.Broker, error) {
	b, ok := c.img.Broker(id)
	if !ok {
		return nil, request.Refuse(request.ErrStaleBrokerEpoch, "No broker registration found for broker id %d", id)
	}
	if b.Epoch != epoch || epoch == cluster.NoBrokerEpoch {
		return nil, request.Refuse(request.ErrStaleBrokerEpoch, "Expected broker epoch %d, but got broker epoch %d",
			b.Epoch, epoch)
	}
	return b, nil
}

func (c *Controller) heartbeat(r request.Heartbeat) (request.Result, error) {
	b, err := c.requireBrokerWithEpoch(r.Broker, r.Epoch)
	if err != nil {
		return nil, err
	}
	caughtUp := r.CaughtUpTo >= uint64(b.Epoch)
	s := c.sessions[b.ID]
	if s == nil || s.epoch != b.Epoch {
		s = &brokerSession{epoch: b.Epoch}
		c.sessions[b.ID] = s
	}
	if !s.heard && !b.Fenced {
		c.dirty = true // the broker can be elected now
	}
	s.last = c.now
	s.heard = true
	if r.WantShutdown && !s.stopping {
		s.stopping, s.stoppingSince = true, c.now
	}
	s.condition = r.Condition
	s.unreached = r.Unreached
	s.reported = c.now
	s.replicaLimit = r.ReplicaLimit
	s.onlyLate = r.OnlyLate
	if caughtUp { // only a caught-up broker has the current dynamic config, which says which directories are cordoned
		if err := c.recordCordonedDirs(b, r.Cordoned); err != nil {
			return nil, err
		}
	}

	want := *b
	if !slices.Equal(r.OfflineDirs, b.OfflineDirs) && len(r.OfflineDirs) > 0 {
		want.OfflineDirs = slices.Clone(r.OfflineDirs)
	}
	// A broker that has given up its partitions because it is unhealthy stays in that state until it is healthy again.
	want.ShuttingDown = s.stopping || (b.ShuttingDown && c.brokerHealth(b.ID) == cluster.Unhealthy)
	switch {
	case r.WantFence:
		want.Fenced = true
	// Unfence only a broker that has the current metadata and can serve. While partitions await reconciliation (dirty),
	// it may still be in an ISR from before its restart, and could be elected with records missing (N3).
	case b.Fenced && caughtUp && !r.WantShutdown && r.Condition != cluster.Unhealthy && !c.dirty:
		want.Fenced, want.ShuttingDown, s.stopping = false, false, false
		delete(c.joining, b.ID)
	}
	if err := c.proposeBrokerState(b, want); err != nil {
		return nil, err
	}
	switch {
	case b.Fenced && !want.Fenced:
		c.log.Info("broker unfenced", "broker", b.ID, "epoch", b.Epoch, event.Key, event.Broker)
	case !b.Fenced && want.Fenced:
		c.log.Info("a broker has asked to be fenced", "broker", b.ID, "epoch", b.Epoch, event.Key, event.Fenced)
	}
	c.reconcilePartitions()
	return c.heartbeatResult(r, caughtUp)
}

func (c *Controller) heartbeatResult(r request.Heartbeat, caughtUp bool) (request.Result, error) {
	b, _ := c.img.Broker(r.Broker)
	done := r.WantShutdown && !c.dirty && !c.isHandingOver(b.ID)
	if done && !b.Fenced && c.anyOtherBrokerActive(b.ID) {
		// Fence the broker, since it is about to stop. Partitions that no other broker can lead stay offline until it
		// returns.
		c.log.Info("a stopping broker is fenced", "broker", b.ID, "epoch", b.Epoch, event.Key, event.Fenced)
		c.fence(b)
		c.reconcilePartitions()
		b, _ = c.img.Broker(r.Broker)
	}
	return request.HeartbeatResult{
		CaughtUp:       caughtUp,
		Fenced:         b.Fenced,
		ShouldShutDown: done,
		Session:        c.cfg.Broker.SessionTimeout,
	}, nil
}

func (c *Controller) anyOtherBrokerActive(id cluster.BrokerID) bool {
	return slices.ContainsFunc(c.img.Brokers(), func(b *image.Broker) bool { return b.ID != id && b.Active() })
}

// proposeBrokerState proposes a record with the broker's new state, unless the state is unchanged.
func (c *Controller) proposeBrokerState(old *image.Broker, want image.Broker) error {
	if old.Fenced == want.Fenced && old.ShuttingDown == want.ShuttingDown &&
		slices.Equal(old.OfflineDirs, want.OfflineDirs) {
		return nil
	}
	c.dirty = true
	return c.propose([]command.Record{command.BrokerState{
		ID:           old.ID,
		Epoch:        old.Epoch,
		Fenced:       want.Fenced,
		ShuttingDown: want.ShuttingDown,
		OfflineDirs:  want.OfflineDirs,
	}})
}

func (c *Controller) fence(b *image.Broker) {
	want := *b
	want.Fenced = true
	_ = c.proposeBrokerState(b, want) // fails only on a bug, which appendCommand logs
	delete(c.sessions, b.ID)
}

// expireSessions fences brokers whose heartbeats have timed out. If more than a third of the brokers time out together,
// the controller itself may be disconnected, so it waits until it can rule that out, for one more session timeout at
// most. It does not wait if only one of several brokers has timed out.
func (c *Controller) expireSessions() {
	timeout := c.cfg.Broker.SessionTimeout
	if late := c.now.Sub(c.lastTick) - timeout/2; late > 0 {
		// This node was paused, so the missed heartbeats prove nothing.
		for _, s := range c.sessions {
			s.last = s.last.Add(min(late+timeout/2, c.now.Sub(s.last)))
		}
	}
	c.lastTick = c.now
	var silent []*image.Broker
	unfenced := 0
	for _, b := range c.img.Brokers() {
		if b.Fenced {
			continue
		}
		unfenced++
		s := c.sessions[b.ID]
		if s == nil || s.epoch != b.Epoch {
			c.sessions[b.ID] = &brokerSession{epoch: b.Epoch, last: c.now}
		} else if c.now.Sub(s.last) >= timeout {
			silent = append(silent, b)
		}
	}
	if len(silent) == 0 {
		c.suspectAt = time.Time{}
		return
	}
	if suggestsOwnFault(len(silent), unfenced) && !c.rulesOutOwnFault() {
		if c.suspectAt.IsZero() {
			c.suspectAt = c.now
			c.log.Warn(
				"over a third of the brokers are silent and the fault may be this node's, waiting up to one more session",
				"silent", len(silent), "of", unfenced)
		}
		if c.now.Sub(c.suspectAt) < timeout {
			return
		}
	}
	c.suspectAt = time.Time{}
	for _, b := range silent {
		c.log.Warn("broker fenced, its session has timed out", "broker", b.ID, "epoch", b.Epoch, event.Key, event.Fenced)
		c.fence(b)
	}
}

func (c *Controller) allocateProducerIDs(r request.AllocateProducerIDs) (request.Result, error) {
	if _, err := c.requireBrokerWithEpoch(r.Broker, r.Epoch); err != nil {
		return nil, err
	}
	if c.isBranchUnfinished() {
		return nil, request.Refuse(request.ErrInvalidRequest,
			"Producer ids are handed out once `strandline tier attach --writable --execute` has finished.")
	}
	first := c.img.NextProducerID()
	if first > producerIDLimit-producerIDBlockSize {
		return nil, request.Refuse(request.ErrInvalidRequest, "All producer ids are used up.")
	}
	if err := c.propose([]command.Record{command.ProducerIDsAllocated{Next: first + producerIDBlockSize}}); err != nil {
		return nil, err
	}
	return request.ProducerIDBlock{First: first, Count: producerIDBlockSize}, nil
}

// producerIDBlockSize is how many producer ids a broker gets at once, as in Kafka.
const producerIDBlockSize = 1000

// producerIDLimit is above all producer ids of this cluster. It is the bit that marks the ids in mirrored batches
// (mirror M3).
const producerIDLimit = 1 << 52
