package group

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"strandline/admin/client"
	"strandline/admin/output"
)

// AllIdle makes FindReaders omit no group.
const AllIdle = math.MaxInt

// Readers are the groups that have offsets or assignments in one topic, as far as the user may see them.
type Readers struct {
	// Groups are sorted by name, and have only their offsets and lag in the topic.
	Groups []Group
	// Omitted counts further readers, which have no members.
	Omitted int
	// Gap says why readers or their offsets may be missing.
	Gap error
}

// FindReaders returns a topic's running readers, and the first idleMax of the others. It fetches only their offsets, if
// the coordinators can tell who reads a topic. wait bounds each of its three steps.
func FindReaders(ctx context.Context, conn *client.Connection, wait time.Duration, topic string, idleMax int) Readers {
	groups, gap := listWithin(ctx, conn, wait, Filter{Topic: topic})
	groups, unasked := omitIdle(groups, idleMax, func(g Group) bool { return g.knownReader })
	groups, doubt := withLag(ctx, conn, wait, groups)
	readers, _ := ReadersOf(groups, topic)
	readers, asked := omitIdle(readers, idleMax, func(Group) bool { return true })
	return Readers{Groups: readers, Omitted: unasked + asked, Gap: cmp.Or(gap, doubt, UnknownOffsets(groups))}
}

// UnknownOffsets returns an error for the first group whose offsets could not be read, if there is one.
func UnknownOffsets(groups []Group) error {
	for _, g := range groups {
		if g.OffsetsErr != nil {
			return fmt.Errorf("the offsets of group %s are unknown: %w", output.SafeName(g.Group), g.OffsetsErr)
		}
	}
	return nil
}

// omitIdle removes the readers without members, except the first idleMax. A table writer runs without joining its group.
func omitIdle(groups []Group, idleMax int, isReader func(Group) bool) (kept []Group, omitted int) {
	idle := 0
	for _, g := range groups {
		isIdle := g.State == "Empty" && g.Table() == "" && isReader(g)
		if isIdle {
			idle++
		}
		if !isIdle || idle <= idleMax {
			kept = append(kept, g)
		}
	}
	return kept, len(groups) - len(kept)
}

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
