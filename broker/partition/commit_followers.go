package partition

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/due"
)

// ReplicationCounters counts events of replication. Partitions may share one.
type ReplicationCounters struct {
	Shrinks, Expands, FailedProposals atomic.Int64
	Truncations                       atomic.Int64
}

// recordFollowerFetch records the progress of a follower whose log matches the leader's. It reports whether the
// controller could elect that follower.
func (c *committer) recordFollowerFetch(
	r *role, req ReadRequest, tombstonesRemovedBelow cluster.Offset,
) (electable bool, err error) {
	c.mu.Lock()
	current := c.role.Load()
	f := c.mu.sync.find(req.Replica)
	// The caller has compared the logs under the role r. That proves nothing about a later leader epoch, so the fetch
	// must not move its high watermark.
	if !current.leading || current.LeaderEpoch != r.LeaderEpoch || f == nil {
		c.mu.Unlock()
		return false, c.wrap(ErrNotLeader, nil)
	}
	if c.attached() { // the follower has the same catalog, a moment earlier or later
		req.ReplicaLogStart, req.Offset = c.log.StartOffset(), c.mu.end
	}
	electable = f.countsForHighWatermark() || slices.Contains(current.ELR, f.id)
	if err := c.validateFollowerFetch(f, req, electable); err != nil {
		c.mu.Unlock()
		c.cfg.OnChange() // the follower's position may be unknown now
		return false, err
	}
	f.silence = 0
	moved := !f.hasFetched || f.end != req.Offset
	if f.start != req.ReplicaLogStart {
		wakeAll(c.mu.waiters) // for awaitLogStart
	}
	f.hasFetched = true
	f.epoch = req.ReplicaEpoch
	f.start = req.ReplicaLogStart
	f.end = req.Offset
	if req.Offset < tombstonesRemovedBelow && moved {
		f.copyUntil, f.movedAt = c.mu.end, time.Now()
	}
	var proposal *ISRProposal
	if !f.countsForHighWatermark() {
		// a proposal's outcome calls OnChange
		if proposal = c.nextISRProposalLocked(current, nil, time.Now()); proposal == nil {
			c.cfg.OnChange()
		}
	} else if moved {
		c.advanceWatermarksLocked(current)
	}
	c.mu.Unlock()
	c.sendISRProposal(proposal)
	return electable, nil
}

// validateFollowerFetch checks that the fetch offset can be trusted as the follower's progress.
func (c *committer) validateFollowerFetch(f *follower, req ReadRequest, electable bool) error {
	// A late fetch from an earlier process of that broker proves nothing about the log that its present process has.
	if (!f.hasFetched || f.epoch != req.ReplicaEpoch) && c.cfg.Broker != nil {
		if epoch, _ := c.cfg.Broker(f.id); req.ReplicaEpoch < epoch {
			return fmt.Errorf("%s: %w: broker %d fetches under broker epoch %d, now %d",
				c.name, ErrNotLeader, f.id, req.ReplicaEpoch, epoch)
		}
		f.hasFetched = false // the follower has another broker epoch now
	}
	b := c.bounds()
	// Reject a follower whose log is empty and starts after the leader's log start. It has no epoch to check for
	// divergence, and an unclean election may have put new records at the offsets that it would skip.
	unproven := !electable && !c.attached() && req.LastFetchedEpoch < 0 && req.ReplicaLogStart == req.Offset &&
		req.Offset > c.catalogLogStartOffset()
	if req.Offset < b.start || req.Offset > b.end || unproven {
		return c.offsetOutOfRangeError(req.Offset, b)
	}
	return nil
}

// CheckISR proposes removing followers that lag by more than lagMax from the ISR, and retries failed proposals. now
// must be monotonic. A follower that has all records stays in sync without fetching, except in a bucket topic. The next
// check is due at the returned time, or earlier if Config.OnChange is called.
func (c *committer) CheckISR(now time.Time, lagMax time.Duration) (next time.Time) {
	if r := c.role.Load(); !r.leading || len(r.Replicas) == 1 || c.checkOnline() != nil {
		return due.Never
	}
	var proposal *ISRProposal
	c.mu.Lock()
	if r := c.role.Load(); r.leading {
		log := c.leaderOffsetsLocked(r)
		late := c.mu.sync.laggingFollowers(log, lagMax, now)
		if c.settings.Load().Bucket {
			late, next = c.mu.sync.addSilentFollowers(late, lagMax, now), now.Add(min(lagMax/10, FollowerReadEvery/2))
		}
		proposal = c.nextISRProposalLocked(r, late, now)
		next = due.Earliest(next, c.mu.sync.scheduleCheck(log, lagMax))
	}
	c.mu.Unlock()
	c.sendISRProposal(proposal)
	return next
}

func (c *committer) leaderOffsetsLocked(r *role) leaderOffsets {
	return leaderOffsets{
		start:         c.log.StartOffset(),
		epochStart:    r.epochStart,
		highWatermark: c.HighWatermark(),
		end:           c.mu.end,
	}
}

func (c *committer) eligibleForISR(id cluster.BrokerID, epoch cluster.BrokerEpoch) bool {
	if c.cfg.Broker == nil {
		return true
	}
	registered, active := c.cfg.Broker(id)
	return active && registered == epoch
}

// nextISRProposalLocked returns the ISR change to send to the controller now, or nil if there is none.
func (c *committer) nextISRProposalLocked(r *role, lagging []cluster.BrokerID, now time.Time) *ISRProposal {
	if c.cfg.ISR == nil {
		return nil
	}
	isr := c.mu.sync.propose(r.ISR, lagging, c.leaderOffsetsLocked(r), c.eligibleForISR, now)
	if isr == nil {
		return nil
	}
	epochs := make([]cluster.BrokerEpoch, len(isr))
	for i, id := range isr {
		epochs[i] = cluster.NoBrokerEpoch
		if f := c.mu.sync.find(id); f != nil && !f.inSync {
			epochs[i] = f.epoch
		}
	}
	done := func(err error) {
		if err == nil {
			if len(lagging) > 0 {
				c.cfg.Logger.Info("lagging followers left the ISR", "partition", c.name, "followers", lagging, "isr", isr)
			}
			return
		}
		c.cfg.Counters.FailedProposals.Add(1)
		c.cfg.Logger.Debug("ISR change failed", "partition", c.name, "isr", isr, "err", err)
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.sync.proposalFailed(r.LeaderEpoch, r.PartitionEpoch, time.Now())
		c.cfg.OnChange()
	}
	return &ISRProposal{
		Partition:      c.cfg.TopicPartition,
		LeaderEpoch:    r.LeaderEpoch,
		PartitionEpoch: r.PartitionEpoch,
		ISR:            isr,
		Epochs:         epochs,
		Done:           done,
	}
}

func (c *committer) sendISRProposal(proposal *ISRProposal) {
	if proposal != nil {
		c.cfg.ISR.Propose(*proposal)
	}
}

// FollowerIsCopyingCompactedLog reports whether a follower is copying the compacted part of this log.
// Compaction should wait: if it removed another tombstone, the copy would start over.
func (c *committer) FollowerIsCopyingCompactedLog() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.role.Load().leading &&
		slices.ContainsFunc(c.mu.sync.followers, func(f follower) bool { return f.end < f.copyUntil })
}

// FollowerEndOffset returns a follower's log end offset as of its last fetch from this leader.
func (c *committer) FollowerEndOffset(id cluster.BrokerID) (_ cluster.Offset, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.mu.sync.find(id); c.role.Load().leading && f != nil && f.hasFetched {
		return f.end, true
	}
	return cluster.NoOffset, false
}

// mayBeElected is false only if this leader knows that a follower is outside the ISR and the ELR.
func (c *committer) mayBeElected(id cluster.BrokerID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, f := c.role.Load(), c.mu.sync.find(id)
	return !r.leading || f == nil || f.countsForHighWatermark() || slices.Contains(r.ELR, id)
}
