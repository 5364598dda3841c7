package roster

import (
	"fmt"
	"strings"

	"strandline/broker/group"
	"strandline/internal/errkind"
)

// HeartbeatSender holds the ids, epoch and owned partitions that a heartbeat reports.
type HeartbeatSender struct {
	MemberID, InstanceID string
	Epoch                int32
	// Owned are the partitions that the member has; nil: it sent no list.
	Owned []group.TopicPartitions
}

// ResolveSender returns the member that sent a heartbeat. For a join, it returns the existing member that the sender
// replaces, or a new member that is not in the group yet. A static member may join again under its own
// member id, as after a lost response. Another id replaces it only if it has left temporarily or the optional
// replaceable callback returns true.
//
// Errors: ErrGroupMaxSize, ErrUnknownMember, ErrFencedInstance, ErrUnreleasedInstance,
// ErrFencedMemberEpoch.
func (r *Roster[M]) ResolveSender(c HeartbeatSender, maxSize int, replaceable func(M) bool) (M, error) {
	var none M
	joins := c.Epoch == group.JoinEpoch
	if err := r.CheckSize(maxSize, c.MemberID, c.InstanceID); err != nil {
		return none, err
	}
	if !joins {
		m, err := r.FindMember(c.MemberID, c.InstanceID, false)
		if err != nil {
			return none, err
		}
		return m, m.member().checkEpoch(c)
	}
	if static, ok := r.Members[r.Instances[c.InstanceID]]; ok && c.InstanceID != "" {
		isRival := static.member().ID != c.MemberID && static.member().Epoch != group.LeaveStaticEpoch
		if isRival && (replaceable == nil || !replaceable(static)) {
			return none, errkind.Errorf(group.ErrUnreleasedInstance,
				"Member %s cannot join with instance id %s, because member %s still has it.",
				c.MemberID, c.InstanceID, static.member().ID)
		}
		return static, nil
	}
	if m, ok := r.Members[c.MemberID]; ok {
		return m, nil
	}
	return r.newMember(strings.Clone(c.MemberID)), nil
}

// FindMember looks up a member by instance id if one is given, or else by member id. A static member's id must equal
// memberID, unless memberID is "" and allowEmptyMemberID is set. Errors: ErrUnknownMember, ErrFencedInstance.
func (r *Roster[M]) FindMember(memberID, instanceID string, allowEmptyMemberID bool) (M, error) {
	var none M
	m, ok := r.Members[memberID]
	if instanceID != "" {
		m, ok = r.Members[r.Instances[instanceID]]
	}
	switch {
	case !ok && instanceID != "":
		return none, errkind.Errorf(group.ErrUnknownMember, "Instance id %s is unknown.", instanceID)
	case !ok:
		return none, errkind.Errorf(group.ErrUnknownMember, "Member %s is not a member of group %s.", memberID, r.id)
	case instanceID != "" && m.member().ID != memberID && !(allowEmptyMemberID && memberID == ""):
		return none, FencedInstanceError(memberID, instanceID, m.member().ID)
	}
	return m, nil
}

// FencedInstanceError returns the error for a static member whose instance id was taken over by another member.
func FencedInstanceError(memberID, instanceID, currentMemberID string) error {
	return errkind.Errorf(group.ErrFencedInstance, "Member %s is fenced, because member %s now has instance id %s.",
		memberID, currentMemberID, instanceID)
}

// CheckSize returns ErrGroupMaxSize unless the member is in the group or there is room.
func (r *Roster[M]) CheckSize(maxSize int, memberID, instanceID string) error {
	_, static := r.Members[r.Instances[instanceID]]
	if _, known := r.Members[memberID]; known || static || len(r.Members) < maxSize {
		return nil
	}
	return errkind.Errorf(group.ErrGroupMaxSize, "The group has reached its limit of %d members.", maxSize)
}

// checkEpoch validates a member's epoch. The previous epoch is accepted after a
// lost response, provided that the member owns only assigned partitions.
func (m *Member) checkEpoch(c HeartbeatSender) error {
	switch {
	case m.MustRejoin(c.Owned):
		return errkind.Errorf(group.ErrFencedMemberEpoch,
			"The coordinator does not know the member's state. The member must rejoin.")
	case c.Epoch == m.Epoch,
		c.Epoch < m.Epoch && c.Epoch == m.Previous && c.Owned != nil && ownsOnlyAssigned(c.Owned, m.Assigned):
		return nil
	}
	return errkind.Errorf(group.ErrFencedMemberEpoch,
		"The member sent epoch %d, but its epoch is %d. The member must rejoin.", c.Epoch, m.Epoch)
}

func ownsOnlyAssigned(owned []group.TopicPartitions, assigned PartitionEpochs) bool {
	for _, t := range owned {
		for _, p := range t.Partitions {
			if !assigned.Has(t.Topic, p) {
				return false
			}
		}
	}
	return true
}

// CheckMemberOffsetCommit returns nil if the group accepts an offset commit. A commit with an older member epoch is
// accepted if the member has owned the partitions continuously since that epoch (KIP-1251). Partitions are matched by
// topic id.
//
// Errors: ErrUnknownMember; ErrUnsupportedVersion if the request version has no member epochs; for a wrong epoch,
// ErrStaleMemberEpoch, or ErrIllegalGeneration if the member uses the classic protocol.
func (r *Roster[M]) CheckMemberOffsetCommit(req group.CommitRequest, classic bool) error {
	if req.Generation < 0 && r.Empty() {
		return nil
	}
	if req.Transactional && req.Generation == -1 && req.MemberID == "" && req.InstanceID == "" {
		return nil
	}
	named, err := r.FindMember(req.MemberID, "", false)
	if err != nil {
		return err
	}
	m := named.member()
	switch {
	case req.NoMemberEpochs && !req.Transactional && !classic:
		return fmt.Errorf("%w: %q commits without a member epoch", group.ErrUnsupportedVersion, req.MemberID)
	case req.Generation == m.Epoch:
		return nil
	case req.Generation > m.Epoch:
		return fmt.Errorf("%w: %d, and the member is in %d", staleEpochError(classic), req.Generation, m.Epoch)
	}
	for _, p := range req.Partitions {
		epoch, ok := m.Assigned[p.TopicID][p.Partition]
		if !ok {
			epoch, ok = m.Revoking[p.TopicID][p.Partition]
		}
		if !ok {
			return fmt.Errorf("%w: the member does not have %s-%d", staleEpochError(classic), p.Topic, p.Partition)
		}
		if req.Generation < epoch {
			return fmt.Errorf("%w: %d, and the member has had %[4]s-%[5]d since %[3]d",
				staleEpochError(classic), req.Generation, epoch, p.Topic, p.Partition)
		}
	}
	return nil
}

// CheckMemberOffsetFetch returns nil if the member may fetch committed offsets. An empty id with a negative epoch
// denotes a non-member, which is always allowed. The errors are those of CheckMemberOffsetCommit.
func (r *Roster[M]) CheckMemberOffsetFetch(memberID string, memberEpoch int32, classic bool) error {
	if memberID == "" && memberEpoch < 0 {
		return nil
	}
	m, err := r.FindMember(memberID, "", false)
	if err == nil && memberEpoch != m.member().Epoch {
		return fmt.Errorf("%w: %d, and the member is in %d", staleEpochError(classic), memberEpoch, m.member().Epoch)
	}
	return err
}

// staleEpochError returns the error for a wrong epoch in a member's protocol.
func staleEpochError(classic bool) error {
	if classic {
		return group.ErrIllegalGeneration
	}
	return group.ErrStaleMemberEpoch
}
