package controller

import (
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

const (
	// maxConcurrentCopiesPerBroker bounds the partitions that one broker copies at a time.
	maxConcurrentCopiesPerBroker = 4
	// A partition smaller than smallPartitionBytes needs only a few round trips and little bandwidth to move, so
	// largePartitionCopyWeight of them count as one partition towards maxConcurrentCopiesPerBroker.
	smallPartitionBytes      = 1 << 20
	largePartitionCopyWeight = 64
	// maxRunningReplicaMoves is the maximum number of started replica moves in the cluster, including stalled moves.
	maxRunningReplicaMoves = 256
	// These limit the work of one tick: how many planned moves it examines, and the size of the records that it produces,
	// which must fit in one command.
	maxMovesExaminedPerTick   = 2000
	maxMoveRecordBytesPerTick = command.RecordsMaxBytes / 4
	// finalElectionsPatience is how long a rebalance waits for its last elections without progress.
	finalElectionsPatience = 10 * time.Second
)

// replicaMoveTick holds the working state while one tick starts and cancels replica moves. Its slices are shared with
// the image, so they must be replaced and never modified in place. The exception is Moving, which pruneRunningMoves has
// copied.
type replicaMoveTick struct {
	request.Movement
	c         *Controller
	leaving   []cluster.BrokerID
	replacing bool                     // auto.rebalance.replace.after.ms is in force
	copying   map[cluster.BrokerID]int // each broker's running copies, weighted by copyWeight
	set       *changeSet
	byLoad    bool             // a rebalance by load is running
	records   []command.Record // to propose with the changes
}

func (r *replicaMoveTick) changeSet() *changeSet {
	if r.set == nil {
		r.set = r.c.newChangeSet()
	}
	return r.set
}

func (r *replicaMoveTick) recordSizeLimitReached() bool {
	return r.set != nil && r.set.pack.bytes >= maxMoveRecordBytesPerTick
}

func (r *replicaMoveTick) propose() {
	var changes []command.Record
	if r.set != nil {
		r.set.logLeaderChanges()
		changes = r.set.records()
	}
	if r.c.proposeMovementState(r.Movement, append(changes, r.records...)) != nil { // appendCommand has logged the error
		r.c.mover.plan = nil
	}
}

// pruneRunningMoves forgets the moves that have ended, and cancels those that are unwanted or cannot complete.
func (r *replicaMoveTick) pruneRunningMoves() {
	var running []request.Move
	r.copying = map[cluster.BrokerID]int{}
	for _, move := range r.Moving {
		if _, own := r.c.img.MoveStartedByController(move.Partition); !own {
			continue
		}
		t, _ := r.c.img.TopicByID(move.Partition.Topic)
		d := r.changeSet().newDraft(t, move.Partition.Partition)
		if (!r.isMoveStillNeeded(d) || r.moveCannotComplete(d)) && !r.recordSizeLimitReached() && d.mayCancelMove() {
			d.cancelMove(move.From)
			r.changeSet().add(d)
			if !d.Reassigning() {
				continue
			}
		}
		running = append(running, move)
		r.countRunningReplicaCopies(d)
	}
	r.Moving = running
}

func (r *replicaMoveTick) countRunningReplicaCopies(d *partitionDraft) {
	if d.Leader != cluster.NoBroker {
		for _, id := range without(d.Adding, d.ISR) {
			r.copying[id] += r.copyWeight(cluster.TopicPartition{Topic: d.topic.ID, Partition: d.number})
		}
	}
}

// copyWeight returns the cost of copying a partition, where a small partition costs 1. If sizes are unknown, all count
// as large.
func (r *replicaMoveTick) copyWeight(tp cluster.TopicPartition) int {
	if sizes := r.c.mover.sizes; sizes != nil && sizes[tp] < smallPartitionBytes {
		return 1
	}
	return largePartitionCopyWeight
}

// isMoveStillNeeded reports whether a running move is still needed by a rebalance or drain. A new controller cannot
// tell how long a broker has been down, so it keeps the moves that replace that broker's replicas.
func (r *replicaMoveTick) isMoveStillNeeded(d *partitionDraft) bool {
	return r.Rebalancing || slices.ContainsFunc(d.Removing, func(id cluster.BrokerID) bool {
		return slices.Contains(r.leaving, id) || (r.replacing && !d.isReplicaAvailable(id))
	})
}

// moveCannotComplete reports whether a move's target broker stays down or is leaving, or its directory has failed.
func (r *replicaMoveTick) moveCannotComplete(d *partitionDraft) bool {
	return slices.ContainsFunc(d.Adding, func(id cluster.BrokerID) bool {
		return slices.Contains(r.leaving, id) || (!d.isReplicaAvailable(id) && !r.c.isWaitingForDownBroker(id))
	})
}

// mayCancelMove is false if a newly added replica is needed, as when an original replica is out of sync.
func (d *partitionDraft) mayCancelMove() bool {
	counted := len(without(d.Adding, union(d.ISR, d.ELR, d.LastKnownELR))) < len(d.Adding)
	standsIn := counted && len(without(d.Replicas, union(d.Adding, d.ISR))) > 0
	return !standsIn && d.checkCancellation() == nil
}

// cancelMove cancels a move. If an added replica leads, that hands over first, and a later tick cancels.
func (d *partitionDraft) cancelMove(originalReplicas []cluster.BrokerID) {
	if len(d.originalSuccessors()) > 0 && d.leaderCanPause() {
		d.addWish(wish{goal: leadByOriginal, insistAt: d.set.c.now.Add(movePatience)})
		return
	}
	d.restoreOriginalReplicas()
	d.setReplicas(union(filter(originalReplicas, d.isReplica), d.Replicas)) // restores the earlier preferred leader
}

// startMoves starts planned moves within the concurrency limits, and returns those that must wait.
func (r *replicaMoveTick) startMoves(planned []placement.Move) []placement.Move {
	head := planned[:min(len(planned), maxMovesExaminedPerTick)]
	waiting := slices.DeleteFunc(head, r.tryStartMove)
	rest := planned[len(head)-len(waiting):]
	copy(rest, waiting)
	return rest
}

// tryStartMove returns false if a move must wait, and true if it has started or is obsolete.
func (r *replicaMoveTick) tryStartMove(move placement.Move) bool {
	busy := func(id cluster.BrokerID) bool {
		b, _ := r.c.img.Broker(id)
		return r.copying[id] >= maxConcurrentCopiesPerBroker*largePartitionCopyWeight || !r.c.img.AcceptsNewReplicas(id) ||
			!b.Active() || slices.Contains(r.leaving, id)
	}
	if r.recordSizeLimitReached() || slices.ContainsFunc(move.Added(), busy) {
		return false
	}
	d, err := r.changeSet().draftByName(move.Topic, move.Index)
	if err != nil || d.Leader == cluster.NoBroker || !slices.Equal(d.TargetReplicas(), move.Replicas) {
		return true
	}
	tp := cluster.TopicPartition{Topic: d.topic.ID, Partition: move.Index}
	entry := request.Move{Partition: tp, From: move.Replicas, To: move.Target}
	switch at := slices.IndexFunc(r.Moving, func(m request.Move) bool { return m.Partition == tp }); {
	case at < 0 && d.Reassigning(): // a client has started this reassignment
		return true
	case !r.dirsAreOpen(move):
		return true
	case at < 0 && len(r.Moving) >= maxRunningReplicaMoves:
		return false
	case r.changeSet().load.reserveReplicas(move.Topic, without(move.Target, d.Replicas)) != nil:
		// a target broker has reached its limit since the plan
		return true
	case at >= 0:
		entry.From = r.Moving[at].From
		r.Moving = slices.Delete(r.Moving, at, at+1)
	}
	added := without(move.Target, d.Replicas)
	d.dropCancellations()
	d.moveTo(move.Target)
	for _, id := range added {
		if dir, ok := move.Dirs[id]; ok {
			d.Dirs[slices.Index(d.Replicas, id)] = dir
		}
	}
	if r.byLoad && len(added) == 0 { // this relieves a broker at once, so it does not wait for the copies
		d.wishForPreferred(leadByPreferred)
	}
	r.changeSet().add(d)
	if d.Reassigning() {
		r.Moving = append(r.Moving, entry)
		r.countRunningReplicaCopies(d)
	}
	return true
}

// dirsAreOpen reports whether the log directories that a plan has chosen still take replicas.
func (r *replicaMoveTick) dirsAreOpen(move placement.Move) bool {
	for id, dir := range move.Dirs {
		if b, ok := r.c.img.Broker(id); !ok || !b.Online(dir) || r.c.img.Cordoned(dir) {
			return false
		}
	}
	return true
}

// finalElections tracks the preferred elections with which a rebalance ends.
type finalElections struct {
	left    int
	since   time.Time // when left last fell
	givenUp bool
}

// awaitsPreferredLeaders holds the elections with which a rebalance ends, and reports whether it must wait for them.
// It gives up on leaders whose followers keep lagging.
func (r *replicaMoveTick) awaitsPreferredLeaders() bool {
	left, last := r.changeSet().electPreferredLeaders(leadByPreferred, r.recordSizeLimitReached), &r.c.mover.elections
	if left < last.left || last.left == 0 || r.changeSet().leadersMoved > 0 {
		*last = finalElections{left: left, since: r.c.now}
	}
	if left == 0 || r.c.now.Sub(last.since) < finalElectionsPatience {
		return left > 0
	}
	if !last.givenUp {
		r.c.log.Warn("the rebalance leaves some leaders where they are, because their followers lag", "partitions", left)
	}
	last.givenUp = true
	return false
}

// finishRebalanceOrDrain ends the rebalance or drain once a plan has found nothing to move.
func (r *replicaMoveTick) finishRebalanceOrDrain(plan *Plan) {
	c := r.c
	if plan.idle {
		r.Rate = 0
		r.Drained = filter(r.Drained, c.isKnownNode)
		c.mover.sizes = nil
		c.mover.overfilled = nil
	}
	if !r.Rebalancing {
		return
	}
	// A broker that has just returned gets time to catch up, so that it gets its full share.
	if r.awaitsPreferredLeaders() || (plan.catchingUp && c.now.Sub(c.mover.recovered) < downBrokerTimeout) {
		return
	}
	r.Rebalancing, r.Balanced = false, union(r.Balanced, c.brokersTakingReplicas())
	if len(r.leaving) == 0 {
		r.Rate, c.mover.sizes = 0, nil
		c.mover.figures = nil
		c.mover.overfilled = nil
	}
	if run := c.img.LoadRun(); run.Uneven {
		run.Uneven = false
		r.records = image.LoadRunRecords(run)
	}
	if plan.leftOut > 0 {
		c.log.Warn("the rebalance has left out moves for which the disks have no room", "moves", plan.leftOut)
	}
	c.log.Info("rebalance finished")
}
