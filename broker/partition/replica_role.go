package partition

import (
	"fmt"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// role is the replica's leadership state. It is immutable once stored.
type role struct {
	Leadership
	leading    bool
	elected    bool                // about to lead
	epochStart cluster.Offset      // the offset at which this leader began; set only if leading
	firstEpoch cluster.LeaderEpoch // the first epoch of this unbroken leadership; set only if leading
}

// isIn reports whether the role belongs to a tenure. That includes a leader whose epoch has since risen without an
// election (P30).
func (r *role) isIn(tenure cluster.Tenure) bool {
	ledInLast := r.leading && r.firstEpoch <= tenure.Last && tenure.Last <= r.LeaderEpoch
	return ledInLast || tenure.Has(r.LeaderEpoch)
}

// minISR returns the effective min.insync.replicas.
func (r *role) minISR(t *config.Topic) int {
	if r.MinISR > 0 {
		return r.MinISR
	}
	return t.MinISR(len(r.Replicas) - len(r.Adding))
}

// Role returns the leadership state that was last applied. Its Leader is NoBroker after Resign.
func (rep *replica) Role() Leadership { return rep.role.Load().Leadership }

// Leading returns the current leader epoch and whether this replica is the leader.
func (rep *replica) Leading() (cluster.LeaderEpoch, bool) {
	r := rep.role.Load()
	return r.LeaderEpoch, r.leading && rep.checkOnline() == nil
}

// ISRHealth reports whether the ISR is smaller than the replication factor, and whether it is smaller than
// min.insync.replicas. Both results are false on a follower.
func (rep *replica) ISRHealth() (underReplicated, underMinISR bool) {
	r := rep.role.Load()
	if !r.leading {
		return false, false
	}
	return len(r.ISR) < len(r.Replicas)-len(r.Adding), len(r.ISR) < r.minISR(rep.settings.Load())
}

// publishRole stores a role. If the role brings other traffic, the load is measured anew.
func (rep *replica) publishRole(r *role) {
	if old := rep.role.Load(); old.leading != r.leading || old.keepsUp(rep.cfg.Self) != r.keepsUp(rep.cfg.Self) {
		rep.traffic.Load.Restart()
	}
	rep.role.Store(r)
}

type offlineError struct{ err error }

// checkOnline returns an error if the replica is offline or closed.
func (rep *replica) checkOnline() error {
	if o := rep.offline.Load(); o != nil {
		return o.err
	}
	return nil
}

// requireLeader returns the current role, or an error unless this replica is the leader in the given leader epoch.
func (rep *replica) requireLeader(epoch cluster.LeaderEpoch) (*role, error) {
	if err := rep.checkOnline(); err != nil {
		return nil, err
	}
	r := rep.role.Load()
	if err := rep.checkLeaderEpoch(r, epoch); err != nil {
		return nil, err
	}
	if !r.leading {
		return nil, rep.wrap(ErrNotLeader, nil)
	}
	return r, nil
}

// requireFollower returns nil if the replica is online and a follower under the epoch.
func (rep *replica) requireFollower(epoch cluster.LeaderEpoch) error {
	if err := rep.checkOnline(); err != nil {
		return err
	}
	if r := rep.role.Load(); r.leading || r.LeaderEpoch != epoch {
		return fmt.Errorf("%s: %w: fetched under %d, now %d", rep.name, ErrFencedLeaderEpoch, epoch, r.LeaderEpoch)
	}
	return nil
}

// requireReadableRole returns the role if this replica may serve reads in the given leader epoch. The leader always
// may, and a follower may if anyReplica is set.
func (rep *replica) requireReadableRole(epoch cluster.LeaderEpoch, anyReplica bool) (*role, error) {
	r := rep.role.Load()
	if !anyReplica || r.leading || r.Leader == cluster.NoBroker || rep.checkOnline() != nil {
		return rep.requireLeader(epoch)
	}
	return r, rep.checkLeaderEpoch(r, epoch)
}

// checkLeaderEpoch compares the leader epoch that a request names with the present one.
func (rep *replica) checkLeaderEpoch(r *role, epoch cluster.LeaderEpoch) error {
	switch {
	case epoch == cluster.NoLeaderEpoch || epoch == r.LeaderEpoch:
		return nil
	case epoch < r.LeaderEpoch:
		return fmt.Errorf("%s: %w: %d, now %d", rep.name, ErrFencedLeaderEpoch, epoch, r.LeaderEpoch)
	}
	return fmt.Errorf("%s: %w: %d, here %d", rep.name, ErrUnknownLeaderEpoch, epoch, r.LeaderEpoch)
}

// checkAppendAllowed runs the checks of an append that do not depend on its records.
func (rep *replica) checkAppendAllowed(req AppendRequest, r *role, settings *config.Topic) error {
	if err := rep.CheckWritable(); err != nil {
		return err
	}
	if err := rep.checkMinISR(req.RequiredAcks, r, settings); err != nil {
		return err
	}
	if req.Origin == FromClient && rep.DiskFull() {
		return rep.diskFullError()
	}
	return nil
}

// checkMinISR refuses a write with acks=all below min ISR. A stopping broker that is alone in the ISR refuses acks=1
// too: an eligible leader replica that starts first would be elected without that write.
func (rep *replica) checkMinISR(acks int16, r *role, settings *config.Topic) error {
	need := r.minISR(settings)
	if len(r.ISR) >= need {
		return nil
	}
	mayBeLost := len(r.ISR) == 1 && len(r.ELR) > 0 && rep.cfg.Stopping != nil && rep.cfg.Stopping()
	if acks < 0 || (acks == 1 && mayBeLost) {
		return fmt.Errorf("%s: %w: %d in sync, %d needed", rep.name, ErrNotEnoughReplicas, len(r.ISR), need)
	}
	return nil
}

// checkNotReadOnly refuses an append or a deletion in a topic that shows another cluster's records (P19, P21).
func (rep *replica) checkNotReadOnly(r *role) error {
	switch {
	case r.Mirror:
		return rep.wrap(ErrMirrorTopic, nil)
	case rep.attached():
		return rep.wrap(ErrAttachedTopic, nil)
	}
	return nil
}

// CheckWritable returns ErrWritesBlocked while the Config.Withheld callback reports a reason to block appends and
// deletions.
func (rep *replica) CheckWritable() error {
	if rep.cfg.Withheld == nil {
		return nil
	}
	if why := rep.cfg.Withheld(rep.cfg.TopicPartition); why != nil {
		return rep.wrap(ErrWritesBlocked, why.Err())
	}
	return nil
}
