package partition

import (
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/due"
)

const (
	// isrProposalBackoff is the pause after a failed proposal, and isrExpandBackoff the pause
	// before the next one may add a replica.
	isrProposalBackoff = 100 * time.Millisecond
	isrExpandBackoff   = 500 * time.Millisecond
	// belowWatermarkTimeout is how long a follower may keep fetching below the high watermark before it is removed from
	// the ISR. A single low fetch may be a delayed duplicate, but repeated ones mean that the follower has lost records.
	belowWatermarkTimeout = 2 * time.Second
	// FollowerReadEvery is how often the leader re-reads a partition of a follower's fetch session if the last read set
	// ReadResult.Again. A long poll may lengthen the interval by up to a quarter of replica.lag.time.max.ms.
	FollowerReadEvery = 2 * time.Second
)

// follower is the leader's knowledge of another replica.
type follower struct {
	id cluster.BrokerID
	// inSync is true if the metadata image lists the follower in the ISR. proposed is true if the leader asked to add it
	// under the current partition epoch, so the controller may already have done so.
	inSync, proposed bool

	// hasFetched says that the follower has fetched, with the broker epoch and offsets below.
	hasFetched bool
	epoch      cluster.BrokerEpoch
	start, end cluster.Offset

	// catchUpTarget is the leader's log end offset as of targetSetAt. CheckISR updates both fields once the follower
	// reaches the target, so that an in-sync follower's fetch does not have to read the clock.
	catchUpTarget cluster.Offset
	targetSetAt   time.Time

	// copyUntil is the offset at which the follower finishes copying the compacted part of the log. checkedEnd and
	// movedAt show whether it is still making progress.
	copyUntil, checkedEnd cluster.Offset
	movedAt               time.Time

	// silence is the time since the follower's last fetch, as measured by CheckISR.
	silence time.Duration
}

// countsForHighWatermark reports whether the high watermark waits for the follower (P8).
func (f *follower) countsForHighWatermark() bool { return f.inSync || f.proposed }

// isrTracker holds the leader's rules for the ISR. It does no I/O and reads no clock.
//
// The leader knows how far each follower is, but the controller owns the ISR, and elects from it. So the leader only
// proposes, and learns the outcome from the metadata image. Meanwhile the high watermark must wait for every replica
// that the controller may elect (P8). Acting on the controller's answer would be simpler, but a request that was
// refused or timed out may still have a duplicate in flight. Only a new partition epoch rules that out.
//
// A follower is in one of three states:
//
//   - Out. The high watermark ignores it. Its fetches move its offsets. Once it has caught up, and its broker is active
//     under the epoch with which it fetched, propose adds it to a proposal.
//   - Proposed. The high watermark waits for it from before the proposal leaves. An image with a new partition epoch
//     makes it a member, or puts it out again. If the proposal fails, the leader proposes the ISR without additions,
//     only to get such an epoch.
//   - In sync. The image lists it. It must keep reaching catchUpTarget, a recent log end offset, within the allowed lag.
//     Otherwise CheckISR proposes its removal. The controller also removes it by itself, as when its broker is fenced.
//     Either way the high watermark waits for it until the image has dropped it.
//
// A follower that is put out is forgotten, so that an old fetch cannot bring back a replica that has failed since. At
// most one proposal is open at a time. A fetch reads the clock only if its follower is out, or copies a compacted log.
// A partition whose followers have everything needs no check: scheduleCheck says when one can have a new outcome.
type isrTracker struct {
	leaderEpoch    cluster.LeaderEpoch
	partitionEpoch cluster.PartitionEpoch
	followers      []follower
	// waiting says that a proposal is unanswered, or accepted and not in the image yet.
	waiting   bool
	failedAt  time.Time
	checkedAt time.Time // when addSilentFollowers last ran
	// idle is true if, at the last check, the high watermark waited for no follower.
	idle bool
}

// leaderOffsets holds the leader's offsets.
type leaderOffsets struct{ start, epochStart, highWatermark, end cluster.Offset }

// isrEligibleFunc reports whether a broker may join an ISR under a broker epoch.
type isrEligibleFunc func(cluster.BrokerID, cluster.BrokerEpoch) bool

func (t *isrTracker) find(id cluster.BrokerID) *follower {
	for i := range t.followers {
		if t.followers[i].id == id {
			return &t.followers[i]
		}
	}
	return nil
}

// advanceLeaderEpoch carries the state into a later leader epoch of the same leader. It forgets the
// followers that stay outside the ISR, because they may have been removed and added again.
func (t *isrTracker) advanceLeaderEpoch(epoch cluster.LeaderEpoch) {
	t.leaderEpoch = epoch
	for i := range t.followers {
		if f := &t.followers[i]; !f.countsForHighWatermark() {
			*f = follower{id: f.id, targetSetAt: f.targetSetAt}
		}
	}
}

// applyLeadership takes the replicas and the ISR from the metadata image. It reports how the ISR
// changed within one leader epoch.
func (t *isrTracker) applyLeadership(l Leadership, now time.Time) (shrank, grew bool) {
	if l.LeaderEpoch != t.leaderEpoch {
		*t = isrTracker{leaderEpoch: l.LeaderEpoch}
	}
	settled := l.PartitionEpoch != t.partitionEpoch
	var next []follower
	for _, id := range l.Replicas {
		if id == l.Leader {
			continue
		}
		f := follower{id: id, targetSetAt: now}
		member := slices.Contains(l.ISR, id)
		switch old := t.find(id); {
		case old == nil:
		case old.inSync && !member:
			shrank = true // only a new fetch brings the follower back into the ISR
		case old.proposed && settled && !member: // the controller refused the follower, whose replica may have failed
		default:
			f = *old
			joined := member && !old.inSync
			grew = grew || joined
		}
		f.inSync = member
		f.proposed = f.proposed && !settled
		next = append(next, f)
	}
	t.followers = next
	t.partitionEpoch = l.PartitionEpoch
	t.waiting = t.waiting && !settled
	return shrank, grew
}

// replicatedOffset returns the offset, at most leaderEnd, that every follower in the ISR or proposed for it has
// reached. It returns NoOffset if any of those followers has not fetched yet.
func (t *isrTracker) replicatedOffset(leaderEnd cluster.Offset) cluster.Offset {
	for i := range t.followers {
		switch f := &t.followers[i]; {
		case !f.countsForHighWatermark():
		case !f.hasFetched:
			return cluster.NoOffset
		default:
			leaderEnd = min(leaderEnd, f.end)
		}
	}
	return leaderEnd
}

// laggingFollowers updates each follower's lag and returns those that must leave the ISR.
func (t *isrTracker) laggingFollowers(
	log leaderOffsets, lagMax time.Duration, now time.Time,
) (late []cluster.BrokerID) {
	for i := range t.followers {
		f := &t.followers[i]
		if t.idle { // no follower has lagged since, or a check would have been due
			f.targetSetAt = now
		}
		if f.end != f.checkedEnd {
			f.checkedEnd, f.movedAt = f.end, now
		} else if now.Sub(f.movedAt) > lagMax {
			f.copyUntil = 0
		}
		if f.hasFetched && f.end >= f.catchUpTarget {
			f.catchUpTarget, f.targetSetAt = log.end, now
		}
		if f.inSync && now.Sub(f.targetSetAt) > f.allowedLag(log, lagMax) {
			late = append(late, f.id)
		}
	}
	return late
}

// scheduleCheck returns when a check can have a new outcome, unless a follower moves, the log or the role changes,
// or a proposal fails. Each of those makes a check due by itself.
func (t *isrTracker) scheduleCheck(log leaderOffsets, lagMax time.Duration) (next time.Time) {
	t.idle = true
	for i := range t.followers {
		f := &t.followers[i]
		behind := f.countsForHighWatermark() && (!f.hasFetched || f.end < log.end)
		t.idle = t.idle && !behind
		if f.end < f.copyUntil {
			next = due.Earliest(next, f.movedAt.Add(lagMax))
		}
		switch {
		case t.waiting: // no other proposal can be sent
		case f.proposed, !f.inSync && f.caughtUp(log): // held back by a back-off, or by the follower's registration
			next = due.Poll
		case behind:
			next = due.Earliest(next, f.targetSetAt.Add(f.allowedLag(log, lagMax)))
		}
	}
	return next
}

// allowedLag returns how long the follower may take to reach catchUpTarget.
func (f *follower) allowedLag(log leaderOffsets, lagMax time.Duration) time.Duration {
	if f.hasFetched && f.end < log.highWatermark {
		return min(lagMax, belowWatermarkTimeout)
	}
	return lagMax
}

// addSilentFollowers appends the ISR members that have stopped fetching to lagging. With write.path=bucket, clients are
// directed to ISR members, so an unreachable member must leave the ISR even if the log is idle.
//
// The time counted between two checks is capped. A long gap means that the leader's own process was paused, so fetches
// may be waiting unread.
func (t *isrTracker) addSilentFollowers(
	lagging []cluster.BrokerID, lagMax time.Duration, now time.Time,
) []cluster.BrokerID {
	step := min(now.Sub(t.checkedAt), max(lagMax/4, FollowerReadEvery/4))
	t.checkedAt = now
	for i := range t.followers {
		f := &t.followers[i]
		f.silence += step
		// The leader re-reads an idle follower's session only at intervals, so that much silence is normal.
		overdue := f.silence-2*FollowerReadEvery > lagMax
		if f.inSync && overdue && !slices.Contains(lagging, f.id) {
			lagging = append(lagging, f.id)
		}
	}
	return lagging
}

// caughtUp reports whether the follower has every record that any leader may have acknowledged, and no record below the
// log start offset.
func (f *follower) caughtUp(log leaderOffsets) bool {
	return f.hasFetched && f.end >= max(log.highWatermark, log.epochStart) && f.start >= log.start
}

// propose returns the next ISR to send to the controller, or nil. From now on, the high watermark also waits for the
// followers that the proposal adds.
func (t *isrTracker) propose(
	isr, lagging []cluster.BrokerID, log leaderOffsets, eligible isrEligibleFunc, now time.Time,
) []cluster.BrokerID {
	pause := now.Sub(t.failedAt)
	if t.waiting || pause < isrProposalBackoff {
		return nil
	}
	// A follower that is still marked as proposed may or may not enter the controller's ISR. Propose an ISR without
	// additions then. Once that is accepted, the earlier proposal can no longer take effect.
	doubt := slices.ContainsFunc(t.followers, func(f follower) bool { return f.proposed })
	var added []cluster.BrokerID
	for i := range t.followers {
		if f := &t.followers[i]; !doubt && pause >= isrExpandBackoff && !f.inSync && f.caughtUp(log) &&
			eligible(f.id, f.epoch) {
			// Count the follower before the proposal leaves. The controller may add it to the ISR and elect it before this
			// leader hears of that, so it must already hold every committed record (P8).
			f.proposed = true
			f.catchUpTarget = log.end
			f.targetSetAt = now
			added = append(added, f.id)
		}
	}
	if !doubt && len(added)+len(lagging) == 0 {
		return nil
	}
	t.waiting = true
	return slices.DeleteFunc(slices.Concat(isr, added), func(id cluster.BrokerID) bool {
		return slices.Contains(lagging, id)
	})
}

// proposalFailed notes that the proposal under these epochs was refused or got no answer.
func (t *isrTracker) proposalFailed(leader cluster.LeaderEpoch, partition cluster.PartitionEpoch, now time.Time) {
	if leader == t.leaderEpoch && partition == t.partitionEpoch {
		t.waiting, t.failedAt = false, now
	}
}

// followerBehindLogStart returns a follower that has not confirmed the log start offset and
// either could be elected or is alive and fetching.
func (t *isrTracker) followerBehindLogStart(
	start cluster.Offset, elr []cluster.BrokerID, eligible isrEligibleFunc,
) (cluster.BrokerID, bool) {
	for i := range t.followers {
		f := &t.followers[i]
		if f.start >= start {
			continue
		}
		electable := f.countsForHighWatermark() || slices.Contains(elr, f.id)
		if electable || (f.hasFetched && eligible(f.id, f.epoch)) {
			return f.id, true
		}
	}
	return cluster.NoBroker, false
}
