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
