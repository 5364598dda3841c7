package mirror

import "strandline/internal/cluster"

// SourceGroup is a group of the source, with its offsets in mirror topics.
type SourceGroup struct {
	Name    string
	Active  bool // it has members
	Offsets map[Partition]GroupOffset
}

// GroupOffset is a committed offset.
type GroupOffset struct {
	Offset   cluster.Offset
	Metadata string
	Unstable bool // a transaction is about to replace it, so the source has not told it
}

// OffsetsToCopy returns the group's offsets as this cluster may store them now: none lies above the high watermark
// (M7). A partition that has not been compared with the source is left out, because its offsets might mean other
// records (M4).
func (g SourceGroup) OffsetsToCopy(states States) map[Partition]GroupOffset {
	offsets := map[Partition]GroupOffset{}
	for p, o := range g.Offsets {
		if state := states[p]; state.Compared && !o.Unstable {
			o.Offset = min(o.Offset, state.HighWatermark)
			offsets[p] = o
		}
	}
	return offsets
}

// GroupCopy is the outcome of copying one group's offsets.
type GroupCopy struct {
	SourceGroup
	Stored  map[Partition]GroupOffset // the copies that this cluster is known to hold
	Moved   map[Partition]bool        // the partitions in which the group's members or commits here take precedence
	Blocked map[Partition]bool        // the partitions that the group uses here without an offset; they count as behind
	// Overtaken has those of Moved in which the source's offset lies beyond the one here.
	Overtaken map[Partition]bool
}

// Status compares the group's offsets in the chosen topics.
func (g GroupCopy) Status(chosen func(topic string) bool) GroupStatus {
	s := GroupStatus{Name: g.Name, State: GroupEqual, ActiveAtSource: g.Active}
	for p, o := range g.Offsets {
		if !chosen(p.Topic) {
			continue
		}
		s.Partitions++
		if g.Overtaken[p] {
			s.Overtaken++
		}
		stored, ok := g.Stored[p]
		if g.Moved[p] {
			s.State = GroupMoved
		} else if !ok || stored != o {
			s.Behind++
		}
	}
	if s.Behind > 0 {
		s.State = GroupBehind
	}
	return s
}

// WithoutComparison returns what is still known of groups once the source does not answer: they may have committed
// there since.
func WithoutComparison(groups []GroupStatus) (known []GroupStatus) {
	for _, g := range groups {
		if g.State == GroupEqual {
			g.State = GroupUnknown
		}
		known = append(known, g)
	}
	return known
}

// GroupStatuses describes the groups that have offsets in the chosen topics.
func GroupStatuses(groups []GroupCopy, chosen func(topic string) bool) []GroupStatus {
	statuses := []GroupStatus{}
	for _, g := range groups {
		if s := g.Status(chosen); s.Partitions > 0 {
			statuses = append(statuses, s)
		}
	}
	return statuses
}
