package chaos

import (
	"time"

	"strandline/integration/kit/history"
	"strandline/metadata/handover"
)

const (
	// syncStallMin outlasts a pause, so that the leader takes writes again before it hears of its successor.
	syncStallMin = handover.PauseMax + time.Second
	syncStallMax = 6 * time.Second
	// backlogMin outlasts the controller's patience with a stop. backlogMax leaves time to copy before the stop gives up.
	backlogMin = 2200 * time.Millisecond
	backlogMax = 3300 * time.Millisecond
	// strainedWaitMax is how long a write may wait for its answer under a strain.
	strainedWaitMax = syncStallMax + time.Second
	// strainTimeoutMs is that of sessions, disks and followers. No strain lasts long enough to count as a failure.
	strainTimeoutMs = "10000"
)

// strain is a time in which disks are slow. Writes may then wait longer than plannedWaitMax, but none may be lost.
type strain struct {
	// doubles says that the controller may have to insist. Writes that still wait then fail although they are stored.
	doubles bool
}

// underStrain slows disks down for f.Amount, and runs an operation meanwhile. The operation must not block.
func (e episode) underStrain(s strain, f Fault, nodes []int32, operation func()) {
	e.strained.Store(&s)
	defer e.strained.Store(nil)
	e.hurried(func() {
		e.strike(f, nodes...)
		over := time.Now().Add(f.Amount)
		time.Sleep(5 * retrierPace)
		operation()
		time.Sleep(time.Until(over))
	})
	e.repairFaults()
	time.Sleep(plannedWaitMax) // for the writes that have waited
}

func (e episode) stalledSyncs() Fault {
	return Fault{
		Kind:      SlowDisk,
		Disk:      pick(e.rng, MetadataDisk, AllDisks),
		SyncsOnly: true,
		Amount:    syncStallMin + upTo(e.rng, syncStallMax-syncStallMin),
	}
}

// castBesideController is currentCast with a leader that is not the controller, whose stalled syncs would be a fault of
// the whole cluster.
func (e episode) castBesideController() []int32 {
	if cast := e.currentCast(); cast[0] == e.activeController() {
		e.reassignAndWait(cast[1], cast[0], cast[2])
		e.electFirst()
	}
	return e.currentCast()
}

// electAwayFromStall replaces a leader that answers the controller, but cannot store the news of the election.
func (e episode) electAwayFromStall() {
	cast := e.castBesideController()
	e.reassignAndWait(cast[1], cast[0], cast[2])
	via, c := e.activeController(), newClient(e.cluster)
	defer c.close()
	c.answerMax = operatorTimeout
	answer := make(chan error, 1)
	e.underStrain(strain{}, e.stalledSyncs(), cast[:1], func() {
		go func() { answer <- c.electWithin(operatorTimeout, via, e.p.name, electPreferred) }()
	})
	if err := <-answer; err != nil {
		e.outage(e.p, "node %d answered a preferred election with the error %v", via, err)
	}
}

func (e episode) stopDuringStall() {
	cast := e.castBesideController()
	e.stopUnderStrain(cast[0], strain{doubles: true}, e.stalledSyncs(), cast[:1])
}

// stopWithBacklog stops a leader whose followers answer, but need seconds to store what they have fetched.
func (e episode) stopWithBacklog() {
	cast := e.currentCast()
	slow := Fault{Kind: SlowDisk, Disk: AllLogDirs, Amount: backlogMin + upTo(e.rng, backlogMax-backlogMin)}
	e.stopUnderStrain(cast[0], strain{}, slow, cast[1:replicationFactor])
}

func (e episode) stopUnderStrain(node int32, s strain, f Fault, slowed []int32) {
	e.underStrain(s, f, slowed, func() { e.beginStop(node) })
	e.hit(Stop, node) // waits for its end
	e.state[node].stopping = false
}

func (e episode) beginStop(node int32) {
	e.state[node].stopping = true
	e.history.Addf(history.Note, "fault: begin to stop node %d", node)
	e.cluster.(HandoverCluster).BeginStop(node)
}
