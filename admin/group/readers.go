package group

import (
	"slices"
)

// ReadersOf returns the groups that have offsets or assignments in a topic, with only their offsets and lag in that
// topic. unknown has the other groups whose offsets could not be read. The groups have passed through AddLag.
func ReadersOf(groups []Group, topic string) (readers, unknown []Group) {
	for _, g := range groups {
		g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o Offset) bool { return o.Topic != topic })
		g.Uncommitted = slices.DeleteFunc(slices.Clone(g.Uncommitted), func(u UncommittedPartitions) bool {
			return u.Topic != topic
		})
		g.TotalLag = 0
		for _, o := range g.Offsets {
			g.TotalLag += max(o.Lag.N, 0)
		}
		if len(g.Offsets) > 0 || g.IsAssigned(topic) {
			readers = append(readers, g)
		} else if g.OffsetsErr != nil {
			unknown = append(unknown, g)
		}
	}
	return readers, unknown
}

// IsAssigned reports whether a member has a partition of the topic.
func (g *Group) IsAssigned(topic string) bool {
	return slices.ContainsFunc(g.Members, func(m Member) bool {
		return slices.ContainsFunc(m.Assignment, func(a Assignment) bool { return a.Topic == topic })
	})
}
