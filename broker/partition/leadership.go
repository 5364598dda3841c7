package partition

import (
	"context"

	"strandline/internal/cluster"
)

// BeginRole makes the replica the leader if l names this broker, and a follower otherwise. An older leader epoch is
// ignored, and the current epoch only updates the ISR. Calls must not overlap.
//
// If a new leader must first read the remote tier (P7), BeginRole returns a finish function that does so. The replica
// neither leads nor follows until finish succeeds. finish may run concurrently with later role changes, and does
// nothing if one of them has superseded it.
func (p *Partition) BeginRole(l Leadership) (finish func(context.Context) error, err error) {
	if err := p.checkOnline(); err != nil {
		return nil, err
	}
	elected := p.enterRole(l)
	if elected == nil {
		return nil, nil
	}
	if p.attached() {
		return nil, p.becomeAttachedLeader(elected)
	}
	if !p.needsRemoteState() {
		return nil, p.becomeLeader(elected, RemoteState{})
	}
	return func(ctx context.Context) error {
		state, err := p.remoteState(ctx)
		if err != nil {
			return err
		}
		return p.becomeLeader(elected, state)
	}, nil
}

// enterRole applies a role change and returns nil, unless this replica has just been elected leader. In that case it
// sets and returns an interim role that rejects the former leader's batches; becomeLeader completes the change.
func (p *Partition) enterRole(l Leadership) (elected *role) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	old := p.role.Load()
	switch decideRoleChange(old, l, p.cfg.Self) {
	case ignoreStaleRole:
	case keepFollowing:
		p.publishRole(&role{Leadership: l}) // the ISR is of no concern to a follower's waiters and periodic tasks
	case beginFollowing:
		p.setRole(&role{Leadership: l}, old.leading)
	case keepLeading:
		p.setRole(&role{Leadership: l, leading: true, epochStart: old.epochStart, firstEpoch: old.firstEpoch}, false)
	case leadLaterEpoch:
		p.continueLeadership(old, l)
	case keepElection:
		// becomeLeader compares roles by pointer, so a new role would cancel a finish that is still reading the tier.
		return old
	case beginElection:
		l.Leader = cluster.NoBroker
		elected = &role{Leadership: l, elected: true}
		p.setRole(elected, old.leading)
	}
	return elected
}

// continueLeadership continues a leadership under a later leader epoch; writeMu is held. No other replica
// can have led in between, so pending acks, verifications and the ISR's progress stay valid.
func (p *Partition) continueLeadership(old *role, l Leadership) {
	p.log.AssignEpoch(l.LeaderEpoch) // record the epoch before serving under it (P3)
	p.keepProgressUnder(l.LeaderEpoch)
	p.setRole(&role{Leadership: l, leading: true, epochStart: old.epochStart, firstEpoch: old.firstEpoch}, false)
	p.offerSealedAgain() // the uploads of the old epoch are fenced
	p.offerCompactedLogForUpload()
}

// becomeLeader makes this replica the leader under a new epoch.
func (p *Partition) becomeLeader(elected *role, state RemoteState) error {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	// The tier was read without a lock. If the role has changed since, this election is over and must not replace the
	// newer role.
	if err := p.checkOnline(); err != nil || p.role.Load() != elected {
		return err
	}
	l := elected.Leadership
	l.Leader = p.cfg.Self
	if end := p.log.EndOffset(); p.log.CompactedTombstonesBelow() > end { // elected while still copying a compacted log
		if err := p.handleLogError(p.log.raw().SetCompactedTombstonesBelow(end)); err != nil {
			return err
		}
	}
	if err := p.dropMissingBasis(); err != nil {
		return err
	}
	// Align before the epoch is recorded. A reset replaces the list of epochs, and moves the log end at which the new
	// epoch starts.
	if err := p.alignWithTier(state); err != nil {
		return err
	}
	p.logMissingOffsets()
	p.checks.dropVerifications() // another leader may have written markers
	// Record the leader epoch before serving under it (P3).
	p.log.AssignEpoch(l.LeaderEpoch)
	if err := p.endOrphanedTxns(state, l); err != nil {
		return err
	}
	p.hasLed = true
	p.setRole(&role{Leadership: l, leading: true, epochStart: p.log.EndOffset(), firstEpoch: l.LeaderEpoch}, true)
	if syncsEveryAppend(p.settings.Load()) && p.log.FlushedOffset() < p.log.EndOffset() {
		p.FlushSoon()
	}
	if len(l.Replicas) > 1 {
		p.offerSealedAgain() // the previous leader may have left segments to upload
	}
	p.offerCompactedLogForUpload()
	return nil
}

// Resign gives up leadership. Reads and writes then fail with ErrNotLeader.
func (p *Partition) Resign() {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	old := p.role.Load()
	if !old.leading && !old.elected {
		return
	}
	l := old.Leadership
	l.Leader = cluster.NoBroker
	p.setRole(&role{Leadership: l}, true)
}

// restartIfBelowLogStart restarts the log at start if it ends before that. The records in
// between were durably deleted.
func (p *Partition) restartIfBelowLogStart(start cluster.Offset) error {
	if start > p.log.EndOffset() {
		p.cfg.Logger.Info("all local records are below the log start offset: the log starts again there",
			"partition", p.name, "log_end_offset", p.log.EndOffset(), "log_start_offset", start)
		if err := p.resetLogAt(start, RemoteState{}); err != nil {
			return err
		}
	}
	p.log.SetStartOffset(start)
	return nil
}
