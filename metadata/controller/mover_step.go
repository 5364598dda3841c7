package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

const (
	// copiesMax bounds the partitions that one broker copies at a time.
	copiesMax = 4
	// A partition below smallPartitionBytes counts as 1/smallPartitionsPerCopy of a copy. Its
	// move takes a few round trips and hardly any bandwidth.
	smallBytes   = 1 << 20
	smallPerCopy = 64
	// movingMax bounds all running moves, those that wait included.
	movingMax = 256
	// stepMovesMax bounds the planned moves that one step looks at, and stepBytesMax its
	// changes, so that they fit one command.
	stepMovesMax = 2000
	stepBytesMax = command.RecordsMaxBytes / 4
)

// step is the work of one tick on the controller's moves. Its slices are shared with the
// image, so they are replaced and never written to.
type step struct {
	request.Movement
	c         *Controller
	leaving   []cluster.BrokerID
	replacing bool                     // auto.rebalance.replace.after.ms is in force
	copying   map[cluster.BrokerID]int // each broker's running copies, weighted by copyWeight
	lazy      *pass
}

func (s *step) pass() *pass {
	if s.lazy == nil {
		s.lazy = s.c.newPass()
	}
	return s.lazy
}

func (s *step) full() bool { return s.lazy != nil && s.lazy.pack.bytes >= stepBytesMax }

func (s *step) propose() {
	var changes []command.Record
	if s.lazy != nil {
		changes = s.lazy.pack.records()
	}
	if s.c.setMovement(s.Movement, changes) != nil { // appendCommand has logged the error
		s.c.mover.plan = nil
	}
}

// review forgets the moves that have ended, and cancels those that are unwanted or cannot complete.
func (s *step) review() {
	var running []request.Move
	s.copying = map[cluster.BrokerID]int{}
	for _, move := range s.Moving {
		if _, own := s.c.img.OwnMove(move.Partition); !own {
			continue
		}
		t, _ := s.c.img.TopicByID(move.Partition.Topic)
		d := s.pass().draft(t, move.Partition.Partition)
		if (!s.wanted(d) || s.hopeless(d)) && !s.full() && d.takeBack(move.From) {
			s.pass().add(d)
			continue
		}
		running = append(running, move)
		s.countCopies(d)
	}
	s.Moving = running
}

func (s *step) countCopies(d *draft) {
	if d.Leader != cluster.NoBroker {
		for _, id := range without(d.Adding, d.ISR) {
			s.copying[id] += s.weight(cluster.TopicPartition{Topic: d.topic.ID, Partition: d.number})
		}
	}
}

// weight returns how many small partitions a copy counts as. Without sizes none is small.
func (s *step) weight(tp cluster.TopicPartition) int {
	if sizes := s.c.mover.sizes; sizes != nil && sizes[tp] < smallBytes {
		return 1
	}
	return smallPerCopy
}

// wanted reports whether a move still serves the goal. A new controller does not know for
// how long a broker has been gone, and lets its replacement go on.
func (s *step) wanted(d *draft) bool {
	return s.Rebalancing || slices.ContainsFunc(d.Removing, func(id cluster.BrokerID) bool {
		return slices.Contains(s.leaving, id) || s.replacing && !d.available(id)
	})
}

// hopeless reports whether a move's target broker stays down or is leaving, or its directory has failed.
func (s *step) hopeless(d *draft) bool {
	return slices.ContainsFunc(d.Adding, func(id cluster.BrokerID) bool {
		return slices.Contains(s.leaving, id) || !d.available(id) && !s.c.expected(id)
	})
}

// takeBack cancels a move, unless an added replica stands in for one that is out of sync.
func (d *draft) takeBack(from []cluster.BrokerID) bool {
	counted := len(without(d.Adding, union(d.ISR, d.ELR, d.LastKnownELR))) < len(d.Adding)
	if counted && len(without(d.Replicas, union(d.Adding, d.ISR))) > 0 || d.cancelReassignment() != nil {
		return false
	}
	d.setReplicas(union(filter(from, d.isReplica), d.Replicas)) // restores the earlier preferred leader
	return true
}

// begin starts planned moves within the concurrency limits, and returns those that must wait.
func (s *step) begin(planned []placement.Move) []placement.Move {
	head := planned[:min(len(planned), stepMovesMax)]
	var waiting []placement.Move
	for _, move := range head {
		if !s.try(move) {
			waiting = append(waiting, move)
		}
	}
	rest := planned[len(head)-len(waiting):]
	copy(rest, waiting)
	return rest
}

// try returns false if a move must wait, and true if it has started or is obsolete.
func (s *step) try(move placement.Move) bool {
	busy := func(id cluster.BrokerID) bool {
		b, _ := s.c.img.Broker(id)
		return s.copying[id] >= copiesMax*smallPerCopy || !s.c.img.TakesReplicas(id) || !b.Active() || slices.Contains(s.leaving, id)
	}
	if s.full() || slices.ContainsFunc(move.Added(), busy) {
		return false
	}
	d, err := s.pass().named(move.Topic, move.Index)
	if err != nil || d.Leader == cluster.NoBroker || !slices.Equal(d.Target(), move.Replicas) {
		return true
	}
	tp := cluster.TopicPartition{Topic: d.topic.ID, Partition: move.Index}
	entry := request.Move{Partition: tp, From: move.Replicas, To: move.Target}
	switch at := slices.IndexFunc(s.Moving, func(m request.Move) bool { return m.Partition == tp }); {
	case at < 0 && d.Reassigning(): // a client has started this reassignment
		return true
	case at < 0 && len(s.Moving) >= movingMax:
		return false
	case s.pass().load.take(move.Topic, without(move.Target, d.Replicas)) != nil: // a target broker has reached its limit since the plan
		return true
	case at >= 0:
		entry.From, s.Moving = s.Moving[at].From, slices.Concat(s.Moving[:at], s.Moving[at+1:])
	}
	d.moveTo(move.Target)
	s.pass().add(d)
	if d.Reassigning() {
		s.Moving = append(slices.Clip(s.Moving), entry)
		s.countCopies(d)
	}
	return true
}

// finish ends the rebalance or drain once a plan has found nothing to move.
func (s *step) finish(plan *Plan) {
	c := s.c
	if plan.idle {
		s.Rate, s.Drained, c.mover.sizes = 0, filter(s.Drained, c.known), nil
	}
	if !s.Rebalancing {
		return
	}
	// A broker that has just returned gets time to catch up, so that it gets its full share.
	if s.pass().preferLeaders(s.full) > 0 || plan.early && c.now.Sub(c.mover.recovered) < brokerPatience {
		return
	}
	s.Rebalancing, s.Balanced = false, union(s.Balanced, c.openBrokers())
	if len(s.leaving) == 0 {
		s.Rate, c.mover.sizes = 0, nil
	}
	c.log.Info("rebalance finished")
}
