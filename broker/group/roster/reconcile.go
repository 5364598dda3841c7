package roster

import (
	"strandline/broker/group"
	"strandline/internal/cluster"
)

// MemberState is a member's reconciliation state. The numbers are stored in records.
type MemberState int8

const (
	// Stable: the member has all partitions of its epoch's target.
	Stable MemberState = 0
	// UnrevokedPartitions: the member has yet to confirm that it revoked partitions.
	UnrevokedPartitions MemberState = 1
	// UnreleasedPartitions: other members have yet to revoke partitions of this member's target.
	UnreleasedPartitions MemberState = 2
	// Unknown: the state was written by a later release.
	Unknown MemberState = 127
)

// Reconciler holds the inputs for moving one member a step towards its target assignment.
type Reconciler struct {
	Target Assignment
	Epoch  int32
	// Reads reports whether the member subscribes to a topic that exists.
	Reads func(cluster.TopicID) bool
	// Free reports whether no other member holds a partition.
	Free func(cluster.TopicID, int32) bool
	// Owned lists the partitions that the member reports, or is nil if it sent no
	// list.
	Owned []group.TopicPartitions
	// Prune revokes unsubscribed topics even if the target is unchanged.
	Prune bool
}

// NextAssignment returns the member's assignment after one reconciliation step. A member in state Unknown is assumed to
// own no partitions, because MustRejoin rejects it otherwise.
func (r Reconciler) NextAssignment(c CurrentAssignment) CurrentAssignment {
	switch {
	case c.State == UnreleasedPartitions,
		c.State == Stable && c.Epoch != r.Epoch,
		c.State == UnrevokedPartitions && !r.OwnsAny(c.Revoking):
		return r.advance(c)
	case c.State == Unknown:
		c.Epoch = r.Epoch
		return r.advance(c)
	case r.Prune:
		return r.withoutUnsubscribed(c)
	}
	return c
}

// MustRejoin reports whether a member must rejoin: its state is unknown and it has not
// reported an empty assignment.
func (c CurrentAssignment) MustRejoin(owned []group.TopicPartitions) bool {
	return c.State == Unknown && (owned == nil || len(owned) > 0)
}

// OwnsAny reports whether the member still owns any of the partitions. It returns true if the member sent no owned
// list.
func (r Reconciler) OwnsAny(partitions PartitionEpochs) bool {
	if r.Owned == nil {
		return true
	}
	for _, t := range r.Owned {
		for _, p := range t.Partitions {
			if partitions.Has(t.Topic, p) {
				return true
			}
		}
	}
	return false
}

// withoutUnsubscribed removes unsubscribed topics from c's assignment.
func (r Reconciler) withoutUnsubscribed(c CurrentAssignment) CurrentAssignment {
	next := CurrentAssignment{
		Epoch:    c.Epoch,
		Previous: c.Epoch,
		State:    c.State,
		Assigned: PartitionEpochs{},
		Revoking: PartitionEpochs{},
	}
	next.Revoking.AddAll(c.Revoking)
	changed := false
	for topic, partitions := range c.Assigned {
		if r.Reads(topic) {
			next.Assigned[topic] = partitions
			continue
		}
		changed = true
		next.Revoking.AddAll(PartitionEpochs{topic: partitions})
	}
	if !changed {
		return c
	}
	if r.OwnsAny(next.Revoking) {
		next.State = UnrevokedPartitions
	} else {
		next.Revoking = c.Revoking
	}
	return next
}

// advance moves the member towards its target. It first revokes partitions
// outside the target (R2), then assigns the free ones (R1).
func (r Reconciler) advance(c CurrentAssignment) CurrentAssignment {
	next := CurrentAssignment{Epoch: r.Epoch, Previous: c.Epoch, Assigned: PartitionEpochs{}, Revoking: PartitionEpochs{}}
	for topic, partitions := range c.Assigned {
		for p, epoch := range partitions {
			if r.Reads(topic) && r.Target.Has(topic, p) {
				next.Assigned.Add(topic, p, epoch)
			} else {
				next.Revoking.Add(topic, p, epoch)
			}
		}
	}
	if len(next.Revoking) > 0 && r.OwnsAny(next.Revoking) {
		next.State, next.Epoch = UnrevokedPartitions, c.Epoch
		return next
	}
	next.Revoking = PartitionEpochs{}
	for topic, partitions := range r.Target {
		if !r.Reads(topic) {
			continue
		}
		for _, p := range partitions {
			switch {
			case next.Assigned.Has(topic, p):
			case r.Free(topic, p):
				next.Assigned.Add(topic, p, r.Epoch)
			default:
				next.State = UnreleasedPartitions
			}
		}
	}
	return next
}

// Equal reports whether c and w would encode to the same record.
func (c CurrentAssignment) Equal(w CurrentAssignment) bool {
	return c.Epoch == w.Epoch && c.Previous == w.Previous && c.State == w.State && c.Assigned.Equal(w.Assigned) &&
		c.Revoking.Equal(w.Revoking)
}
