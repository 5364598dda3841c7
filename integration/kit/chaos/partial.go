package chaos

import (
	"fmt"
	"sync"
	"time"

	"strandline/integration/kit/history"
)

// The scenarios of this file leave a node half working. Each begins in a whole cluster,
// and checks what the product promises while the fault lasts.

const (
	// outageMax is how long one hung disk or undialable controller may stop writes. It is
	// the 30 s of the default settings, scaled to the session.
	outageMax = sessionTimeout * 10 / 3
	// syncMax is the slowest sync of a slow disk.
	syncMax = 75 * time.Millisecond
	// steadySyncMax is the slowest sync that moves no leader. A busy controller takes up to 22
	// syncs to answer a heartbeat, and must do so within half of this short session. With the
	// default session, that equals 200 ms.
	steadySyncMax = 45 * time.Millisecond
	// blipMax is the longest refusal of all links that fences no broker.
	blipMax = 130 * time.Millisecond
)

func (e episode) anyDisk() Disk { return pick(e.rng, MetadataDisk, OneLogDir, AllDisks) }

func (e episode) hang() Fault {
	return Fault{Kind: HangDisk, Disk: e.anyDisk(), SyncsOnly: e.rng.IntN(2) == 0}
}

func (e episode) slowSyncs(limit time.Duration) Fault {
	return Fault{
		Kind:      SlowDisk,
		Disk:      pick(e.rng, AllDisks, e.anyDisk()),
		SyncsOnly: true,
		Amount:    pick(e.rng, limit, upTo(e.rng, limit)),
	}
}

// strike applies the same fault to each of the nodes.
func (e episode) strike(f Fault, nodes ...int32) {
	for _, f.Node = range nodes {
		e.inject(f)
	}
}

func (e episode) hangDisk() {
	if !e.settle() {
		return
	}
	before := e.placements()
	e.strike(e.hang(), pick(e.rng, e.activeController(), e.victim()))
	e.expectWrites("a hung disk")
	e.askDeposed(before, true)
}

// crashHung ends a node before or after it has noticed the hang. It may start again on
// the disk that still hangs.
func (e episode) crashHung() {
	node := pick(e.rng, e.activeController(), e.victim())
	e.strike(e.hang(), node)
	time.Sleep(upTo(e.rng, 2*sessionTimeout))
	e.inject(Fault{Kind: pick(e.rng, Kill, PowerLoss), Node: node, Abrupt: true})
	if e.rng.IntN(2) == 0 {
		e.start(node)
	}
	e.pause()
}

func (e episode) pauseDisks() {
	if !e.settle() {
		return
	}
	before, f := e.placements(), e.hang()
	f.Disk = pick(e.rng, AllDisks, f.Disk)
	e.strike(f, e.nodes...)
	time.Sleep(sessionTimeout + upTo(e.rng, 2*sessionTimeout))
	e.repairFaults()
	if f.Disk != OneLogDir && e.awaitWrites() {
		e.expectLeaders(before, "a pause of all disks")
	}
}

func (e episode) slowDisks() {
	if !e.settle() {
		return
	}
	before := e.placements()
	f := e.slowSyncs(steadySyncMax)
	nodes := pick(e.rng, e.nodes, []int32{e.victim()})
	e.strike(f, nodes...)
	e.outlastSession()
	e.expectLeaders(before, "slow syncs")
	if e.replicas() == replicationFactor && e.rng.IntN(2) == 0 {
		f.Amount = syncMax // an election must succeed on slower disks too
		e.strike(f, nodes...)
		e.inject(Fault{Kind: Kill, Node: e.activeController(), Abrupt: true})
		e.awaitWrites()
	}
}

func (e episode) dropControllerPort() {
	if !e.settle() {
		return
	}
	before := e.placements()
	e.around(DropControllerPort, e.activeController(), 0)
	e.expectWrites("a controller that cannot be dialled")
	e.askDeposed(before, true)
}

func (e episode) dropBrokerPort() {
	if !e.settle() {
		return
	}
	before := e.placements()
	e.around(DropBrokerPort, e.victim(), 0)
	e.outlastSession()
	e.askDeposed(before, false)
}

// refuseLinks makes a node look dead to the others, and them to it. It goes on
// acknowledging acks=1, and those records may be lost.
func (e episode) refuseLinks() {
	if !e.settle() {
		return
	}
	before := e.placements()
	if e.rng.IntN(2) == 0 {
		e.around(Refuse, e.victim(), 0)
		e.outlastSession()
		e.askDeposed(before, false)
		return
	}
	for _, node := range e.nodes {
		e.around(Refuse, node, 0)
	}
	time.Sleep(blipMax - upTo(e.rng, blipMax/4))
	e.repairFaults()
	time.Sleep(sessionTimeout / 2)
	e.expectLeaders(before, "a short refusal of all links")
}

// activeController returns the leader of the quorum.
func (e episode) activeController() int32 {
	if q, err := e.admin.quorum(e.reachable()); err == nil && q.LeaderID > 0 {
		return q.LeaderID
	}
	return e.victim()
}

func (r *run) placements() map[*partition]placement {
	all := map[*partition]placement{}
	for _, p := range r.partitions {
		all[p] = p.placement()
	}
	return all
}

func (r *run) outage(p *partition, format string, args ...any) {
	r.history.Add(history.Event{Kind: history.Outage, Partition: p.name, Text: fmt.Sprintf(format, args...)})
}

// expectLeaders requires that the partitions have had no other leader since before. The
// epoch of a bucket topic also rises under one leader.
func (r *run) expectLeaders(before map[*partition]placement, fault string) {
	for _, node := range r.nodes {
		_, _ = r.look(r.admin, node) // any node may be the first to know
	}
	for p, was := range before {
		if now := p.placement(); now.Leader != was.Leader || (now.LeaderEpoch != was.LeaderEpoch && !p.bucket && !p.flips) {
			r.outage(p, "after %s, node %d leads epoch %d in place of node %d and epoch %d",
				fault, now.Leader, now.LeaderEpoch, was.Leader, was.LeaderEpoch)
		}
	}
}

// expectWrites is called as a fault begins. Once outageMax has passed, each replicated
// partition must acknowledge acks=all. An earlier success would prove nothing, since
// writes may stop only when a lease ends. The internal topics take no such probe, so
// they get the time that their clients need.
func (e episode) expectWrites(fault string) {
	time.Sleep(outageMax)
	if e.replicas() < replicationFactor {
		return
	}
	var probes sync.WaitGroup
	for i, p := range e.partitions {
		if p.internal() {
			continue
		}
		w := &worker{client: newClient(e.cluster), run: e.run, p: p, at: p.placement(), rng: e.plan.rand(3000 + i)}
		probes.Go(func() {
			defer w.close()
			// Without idempotence, the history treats the batch like one with acks=1.
			if _, err := w.produce(-1, history.AckedByLeader, p.probe.newBatch(w)); err != nil {
				e.outage(p, "%v after %s, on node %d: %v", outageMax.Round(time.Millisecond), fault, w.at.Leader, err)
			}
		})
	}
	probes.Wait()
	e.awaitWrites()
}

// askDeposed is a consumer with old metadata. It asks each leader that has been replaced
// since before for a record of the successor, and the history judges the answer. With
// mustRefuse, the old leader may not serve older records either, or its consumers would stay.
func (r *run) askDeposed(before map[*partition]placement, mustRefuse bool) {
	var readers sync.WaitGroup
	for p, was := range before {
		if p.internal() || p.placement().Leader == was.Leader {
			continue
		}
		w := &worker{client: newClient(r.cluster), run: r, p: p, at: was}
		readers.Go(func() {
			defer w.close()
			if _, _, err := w.read(readUncommitted, was.Leader, p.ackedAt.Load()); !mustRefuse ||
				(err != nil && !refused(err)) {
				return
			}
			if _, err := w.fetch(readUncommitted, was.Leader, was.LeaderEpoch, p.name, 0); err == nil {
				r.outage(p, "node %d still serves consumers of epoch %d", was.Leader, was.LeaderEpoch)
			}
		})
	}
	readers.Wait()
}
