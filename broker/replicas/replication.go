package replicas

import (
	"fmt"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/logdir"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// Replication keeps the followers among the hosted replicas up to date. Calls about
// one partition come one after the other. None may block or call the manager.
type Replication interface {
	// RoleChanged says that the replica is new or has another leader or leader epoch.
	// Its FetchPosition tells whether it follows, and which broker.
	RoleChanged(p *partition.Partition)
	// Removed says that the replica is closed for good.
	Removed(tp cluster.TopicPartition)
}

// ReplicationStats describes the partitions that this broker leads, and counts events
// since its start.
type ReplicationStats struct {
	UnderReplicated, UnderMinISR                   int
	Shrinks, Expands, FailedProposals, Truncations int64
}

// ReplicationStats returns the current figures.
func (m *Manager) ReplicationStats() ReplicationStats {
	c := &m.counters
	s := ReplicationStats{
		Shrinks:         c.Shrinks.Load(),
		Expands:         c.Expands.Load(),
		FailedProposals: c.FailedProposals.Load(),
		Truncations:     c.Truncations.Load(),
	}
	for p := range m.All() {
		replicated, minimum := p.ISRHealth()
		if replicated {
			s.UnderReplicated++
		}
		if minimum {
			s.UnderMinISR++
		}
	}
	return s
}

// The ISRs are checked four times within replica.lag.time.max.ms, inside these bounds.
const (
	isrCheckIntervalMin = 25 * time.Millisecond
	isrCheckIntervalMax = 250 * time.Millisecond
	// isrPausePerReplica is the pause after a round of ISR checks, per replica checked. Without it, checking thousands of
	// replicas after a failover would take CPU time from the followers that are catching up.
	isrPausePerReplica = 100 * time.Microsecond
	isrPauseMax        = time.Second
)

// pauseAfterISRCheck returns the least pause after a check of that many replicas. It delays the
// removal of a lagging follower by at most a tenth of lagMax.
func pauseAfterISRCheck(checked int, lagMax time.Duration) time.Duration {
	return min(time.Duration(checked)*isrPausePerReplica, lagMax/10, isrPauseMax)
}

// awaitFirstReplicatedPartition blocks until a hosted partition has more than one replica, so that a single broker does
// no replication work. It returns false if the manager closes first.
func (m *Manager) awaitFirstReplicatedPartition() bool {
	select {
	case <-m.replicated:
		return true
	case <-m.ctx.Done():
		return false
	}
}

// runISRChecks periodically checks for lagging followers. It has its own goroutine, so that a slow disk does not delay
// it.
func (m *Manager) runISRChecks() {
	if m.cfg.ISR == nil || !m.awaitFirstReplicatedPartition() {
		return
	}
	lagMax := m.cfg.Broker.ReplicaLagMax
	every := min(max(lagMax/4, isrCheckIntervalMin), isrCheckIntervalMax)
	tick := time.NewTicker(every)
	defer tick.Stop()
	queue := m.hosted.queue()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-tick.C:
		}
		now, checked := time.Now(), 0
		m.hosted.visit(m.ctx, queue, now, func(r *replica) time.Time {
			checked++
			return r.p.CheckISR(now, lagMax)
		})
		if pause := pauseAfterISRCheck(checked, lagMax); pause > every {
			chans.Sleep(m.ctx, pause)
		}
		queue.WaitUntilDue(m.ctx, time.Now(), time.Minute)
	}
}

// brokerStateFunc returns the partition.Config.Broker callback for tp. It reports a broker whose replica has failed as
// inactive. Otherwise the leader would keep proposing that replica for the ISR, based on its last position in the fetch
// session.
func (m *Manager) brokerStateFunc(tp cluster.TopicPartition) func(cluster.BrokerID) (cluster.BrokerEpoch, bool) {
	return func(id cluster.BrokerID) (epoch cluster.BrokerEpoch, active bool) {
		img := m.cfg.Watch.Image()
		b, ok := img.Broker(id)
		if !ok {
			return cluster.NoBrokerEpoch, false
		}
		_, p, ok := img.Partition(tp)
		return b.Epoch, ok && b.Active() && !p.FailedOn(b)
	}
}

// lowerCheckpoints durably lowers a replica's checkpoints. The caller holds the partition's locks, so the replica
// cannot move out of d.
func (m *Manager) lowerCheckpoints(d *dir, k logdir.Key, to partition.Checkpoints) error {
	for _, c := range []checkpointKind{recoveryPoints, highWatermarks, logStarts} {
		c.file(d).Lower(k, c.offset(to))
	}
	return m.checkpointError(d, d.PersistCheckpointRemovals())
}

// checkpointError reacts to a failed write of a checkpoint and returns the
// partition's error for it.
func (m *Manager) checkpointError(d *dir, err error) error {
	if err == nil {
		return nil
	}
	m.handleDirError(d, err)
	if isDiskFullError(err) {
		return fmt.Errorf("%w: %w", partition.ErrDiskFull, err)
	}
	return fmt.Errorf("%w: %w", partition.ErrStorage, err)
}
