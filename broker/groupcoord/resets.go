package groupcoord

import (
	"math"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/internal/cluster"
)

// offsetsReset returns what an accepted commit from outside a group changes, if it is a reset, and nil otherwise.
// Call it before the commit's records are appended. e is nil for an id that has only offsets.
//
// The result is only for the audit log, so a record that cannot be read counts as missing.
func (s *shard) offsetsReset(e *groupEntry, id string, req group.CommitRequest) []group.OffsetMove {
	moves := make([]group.OffsetMove, len(req.Partitions))
	oldest := cluster.Offset(math.MaxInt64) // the position of the replaced records; NoOffset if one is missing
	// A lookup for each partition is several times faster than one scan, if the group commits often.
	for i, p := range req.Partitions {
		moves[i] = group.OffsetMove{From: cluster.NoOffset, To: p.Offset}
		entry, ok, err := s.reader.Get(group.OffsetKey(id, p.Topic, p.Partition).ViewKey())
		if err != nil || !ok {
			oldest = cluster.NoOffset
			continue
		}
		oldest = min(oldest, logPosition(entry))
		if old, err := group.ParseOffset(entry.Value); err == nil && old.MatchesTopic(p.TopicID) {
			moves[i].From = old.Offset
		}
	}
	// A member's transactional producer may leave the generation out. Its first commit after a rebalance is no reset.
	firstSinceMembers := e != nil && e.group.Listing().State == group.Empty && s.hadMembersAfter(e, oldest)
	if req.ByOperator || group.IsReset(moves, firstSinceMembers) {
		return moves
	}
	return nil
}

// hadMembersAfter reports whether a group had members after a position in its log. The last member's departure writes
// the group's metadata record, and a commit does not. So their order in the log tells, also after a failover.
func (s *shard) hadMembersAfter(e *groupEntry, position cluster.Offset) bool {
	head, ok, err := kindOf(e.group.Listing().Type).readGroupMetadataRecord(s.reader, e.id)
	return err == nil && ok && logPosition(head) >= position
}

// logPosition orders entries by their place in the log. One that is not appended yet comes last.
func logPosition(e coordruntime.Entry) cluster.Offset {
	if e.Offset == cluster.NoOffset {
		return math.MaxInt64
	}
	return e.Offset
}
