package roster

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

const (
	// FirstEpoch is the epoch of a group, and of its target assignment, before any
	// member has joined.
	FirstEpoch = 1
	// NoEpoch is the epoch of a deleted record.
	NoEpoch = -1
)

// RecordTypes lists the record type numbers that a group type (consumer, share or Streams) uses for its membership
// records.
type RecordTypes struct{ Group, Member, Target, TargetMember, Current group.RecordType }

// PutRecord appends a record and applies it. name is a member id, or "". A nil v is a tombstone.
type PutRecord func(k group.RecordType, name string, v RecordValue)

// Roster holds a group's members, epochs and assignments. M is a pointer to the group type's member struct. Callers
// must not modify the fields.
type Roster[M MemberPointer] struct {
	id        string
	types     RecordTypes
	newMember func(id string) M

	// State stored in records.

	Epoch int32
	// Hash is the hash of the subscribed topics' metadata when the epoch began.
	Hash    uint64
	Target  Target
	Members map[string]M
	Targets map[string]Assignment

	// State derived from the records.

	// Instances maps each static member's instance id to its member id.
	Instances map[string]string
	// Holders maps each partition to the member that owns it or is still revoking it. It is meaningless in a share group.
	Holders map[cluster.TopicID]map[int32]string

	// In-memory state that is not stored in records.

	// checkedVersion is the version of the topics that Hash was last compared with.
	checkedVersion int64
	// nextDeadline is a lower bound on the earliest member deadline, or zero if no member has a deadline.
	nextDeadline time.Time
}

// New returns the roster of a group that has no record yet. newMember must initialize the embedded Member with
// NewMember.
func New[M MemberPointer](id string, types RecordTypes, newMember func(id string) M) Roster[M] {
	return Roster[M]{
		id:             id,
		types:          types,
		newMember:      newMember,
		Epoch:          FirstEpoch,
		Target:         Target{Epoch: FirstEpoch},
		checkedVersion: -1,
		Members:        map[string]M{},
		Targets:        map[string]Assignment{},
		Instances:      map[string]string{},
		Holders:        map[cluster.TopicID]map[int32]string{},
	}
}

// ID is the group's id.
func (r *Roster[M]) ID() string { return r.id }

// Empty reports whether the group has no members.
func (r *Roster[M]) Empty() bool { return len(r.Members) == 0 }

// MemberIDs are the ids of the members, in order.
func (r *Roster[M]) MemberIDs() []string { return slices.Sorted(maps.Keys(r.Members)) }

// State returns the group's current state.
func (r *Roster[M]) State() group.State {
	switch {
	case r.Empty():
		return group.Empty
	case r.Epoch > r.Target.Epoch:
		return group.Assigning
	}
	for _, m := range r.Members {
		if !m.member().IsStableAt(r.Target.Epoch) {
			return group.Reconciling
		}
	}
	return group.Stable
}

// Record encodes a record of the group. A nil v is a tombstone.
func (r *Roster[M]) Record(k group.RecordType, name string, v RecordValue) group.Record {
	record := group.Record{Key: group.RecordKey{Type: k, Group: r.id, Member: name}.Append(nil)}
	if v != nil {
		record.Value = v.Encode()
	}
	return record
}

// Replay decodes records and passes them to apply. records must hold the latest record of each key, in any order. It
// returns group.ErrMalformedRecord or group.ErrUnknownRecord if a record cannot be decoded or belongs to another group.
func (r *Roster[M]) Replay(
	records []group.Record, decode func(group.RecordType, []byte) (RecordValue, error), apply PutRecord,
) error {
	for _, record := range records {
		k, err := group.ParseRecordKey(record.Key)
		if err != nil {
			return err
		}
		if k.Group != r.id {
			return fmt.Errorf("%w: of group %q among those of %q", group.ErrMalformedRecord, k.Group, r.id)
		}
		v, err := decode(k.Type, record.Value)
		if err != nil {
			return err
		}
		if v != nil {
			apply(k.Type, k.Member, v)
		}
	}
	return nil
}

// Apply applies this package's record values and their tombstones, and ignores other records. For a
// member's metadata record, the group calls Member and SetMemberInfo itself.
func (r *Roster[M]) Apply(k group.RecordType, name string, v RecordValue) {
	switch v := v.(type) {
	case Epoch:
		r.Epoch, r.Hash = v.Epoch, v.Hash
	case Target:
		r.Target = v
	case TargetMember:
		r.Targets[name] = v.Partitions
	case CurrentAssignment:
		r.setAssignment(r.Member(name).member(), v)
	case nil:
		r.applyTombstone(k, name)
	}
}

func (r *Roster[M]) applyTombstone(k group.RecordType, name string) {
	switch m, ok := r.Members[name]; {
	case k == r.types.Group:
		r.Epoch, r.Hash = FirstEpoch, 0
	case k == r.types.Target:
		r.Target = Target{Epoch: FirstEpoch}
	case k == r.types.TargetMember:
		delete(r.Targets, name)
	case k == r.types.Member && ok:
		r.SetMemberInfo(m, "", NoTimeout)
		delete(r.Members, name)
	case k == r.types.Current && ok:
		r.setAssignment(m.member(), CurrentAssignment{Epoch: NoEpoch, Previous: NoEpoch, State: m.member().State})
	}
}

// Member returns the member of that id; it adds one if need be.
func (r *Roster[M]) Member(id string) M {
	m, ok := r.Members[id]
	if !ok {
		m = r.newMember(id)
		r.Members[id] = m
	}
	return m
}

// SetMemberInfo records a member's instance id, or "", and its rebalance timeout.
func (r *Roster[M]) SetMemberInfo(groupMember M, instanceID string, rebalanceTimeout time.Duration) {
	m := groupMember.member()
	if r.Instances[m.instance] == m.ID {
		delete(r.Instances, m.instance)
	}
	m.instance, m.rebalanceTimeout = instanceID, rebalanceTimeout
	if instanceID != "" {
		r.Instances[instanceID] = m.ID
	}
}

// setAssignment replaces m's current assignment.
func (r *Roster[M]) setAssignment(m *Member, to CurrentAssignment) {
	for _, h := range []PartitionEpochs{m.Assigned, m.Revoking} {
		for topic, partitions := range h {
			for p := range partitions {
				if r.Holders[topic][p] == m.ID {
					delete(r.Holders[topic], p)
				}
			}
			if len(r.Holders[topic]) == 0 {
				delete(r.Holders, topic)
			}
		}
	}
	m.CurrentAssignment = to
	for _, h := range []PartitionEpochs{to.Assigned, to.Revoking} {
		for topic, partitions := range h {
			if r.Holders[topic] == nil {
				r.Holders[topic] = map[int32]string{}
			}
			for p := range partitions {
				r.Holders[topic][p] = m.ID
			}
		}
	}
}

// BumpEpoch raises the group epoch if force is set or the named topics have changed during this epoch. It returns false
// if it skipped the comparison because topics.Version is unchanged.
func (r *Roster[M]) BumpEpoch(put PutRecord, force bool, topics Topics, names iter.Seq[string]) bool {
	if !force && r.checkedVersion == topics.Version() {
		return false
	}
	if hash := HashTopics(topics, names); force || hash != r.Hash {
		put(r.types.Group, "", Epoch{Epoch: r.Epoch + 1, Hash: hash})
	}
	r.checkedVersion = topics.Version()
	return true
}

// NeedsNewTargetAssignment reports whether a new target assignment must be computed: the group epoch is ahead of it,
// and it is at least interval old. A timestamp in the future counts as old enough, since it comes from a clock that was
// ahead.
func (r *Roster[M]) NeedsNewTargetAssignment(now time.Time, interval time.Duration) bool {
	return r.Target.Epoch < r.Epoch &&
		(r.Target.At.IsZero() || now.Before(r.Target.At) || !now.Before(r.Target.At.Add(interval)))
}

// SetTargetAssignments records the target assignment of this epoch: a target for each of ids.
func (r *Roster[M]) SetTargetAssignments(put PutRecord, now time.Time, ids []string, targets []Assignment) {
	for i, target := range targets {
		if old, ok := r.Targets[ids[i]]; !ok || !old.Equal(target) {
			put(r.types.TargetMember, ids[i], TargetMember{Partitions: target})
		}
	}
	put(r.types.Target, "", Target{Epoch: r.Epoch, At: TruncateToMillis(now)})
}

// Reconcile moves a member one step towards its target assignment. If the member's assignment changed, it returns true
// and the caller must call StartRevocationTimer. owned lists the partitions that the member reports, or is nil if it
// sent no list.
func (r *Roster[M]) Reconcile(
	put PutRecord,
	groupMember M,
	owned []group.TopicPartitions,
	subscriptionChanged bool,
	subscribesTo func(cluster.TopicID) bool,
) bool {
	m := groupMember.member()
	// While the target is that of an older epoch, it may hold topics that the member has since
	// unsubscribed from.
	prune := subscriptionChanged || r.Target.Epoch < r.Epoch
	if m.IsStableAt(r.Target.Epoch) && !prune {
		return false
	}
	next := Reconciler{
		Target: r.Targets[m.ID],
		Epoch:  r.Target.Epoch,
		Owned:  owned,
		Prune:  prune,
		Reads:  subscribesTo,
		Free: func(topic cluster.TopicID, p int32) bool {
			by := r.Holders[topic][p]
			return by == "" || by == m.ID
		},
	}.NextAssignment(m.CurrentAssignment)
	if next.Equal(m.CurrentAssignment) {
		return false
	}
	put(r.types.Current, m.ID, next)
	return true
}

// ReplaceStaticMember transfers a static member's target and current assignments to a new member with the given id and
// metadata.
func (r *Roster[M]) ReplaceStaticMember(put PutRecord, old M, id string, metadata RecordValue) M {
	current, target := old.member().CurrentAssignment, r.Targets[old.member().ID]
	r.DeleteMember(put, old)
	current.Epoch, current.Previous = 0, 0
	put(r.types.Member, id, metadata)
	put(r.types.TargetMember, id, TargetMember{Partitions: target})
	put(r.types.Current, id, current)
	return r.Members[id]
}

// DeleteMember deletes a member's records.
func (r *Roster[M]) DeleteMember(put PutRecord, m M) {
	for _, k := range []group.RecordType{r.types.Current, r.types.TargetMember, r.types.Member} {
		put(k, m.member().ID, nil)
	}
}

// CheckDelete reports whether the group may be deleted: ErrNonEmptyGroup while it has members.
func (r *Roster[M]) CheckDelete() error {
	if !r.Empty() {
		return group.ErrNonEmptyGroup
	}
	return nil
}

// WriteTombstones deletes the member and target assignment records, and stops the timers. The caller must then delete
// the records specific to its group type, and finally the RecordTypes.Group record.
func (r *Roster[M]) WriteTombstones(put PutRecord) {
	ids := r.MemberIDs()
	for _, id := range ids {
		put(r.types.Current, id, nil)
	}
	for _, id := range slices.Sorted(maps.Keys(r.Targets)) {
		put(r.types.TargetMember, id, nil)
	}
	put(r.types.Target, "", nil)
	for _, id := range ids {
		put(r.types.Member, id, nil)
	}
	r.nextDeadline = time.Time{}
}
