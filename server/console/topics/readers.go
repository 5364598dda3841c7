package topics

import (
	"cmp"
	"context"
	"net/http"

	"strandline/admin/client"
	"strandline/admin/group"
	"strandline/admin/output"
	"strandline/server/console/visit"
)

// consumingGroup is a group that has committed offsets in a topic.
type consumingGroup struct {
	Group, State string
	Table        bool   // the group tracks the progress of the topic's Iceberg table
	Mark         string // the letter that labels the group in the offset charts
	Lag          output.OptionalInt
	Partial      bool   // the lag of some partitions is unknown
	BeyondEnd    bool   // the group has committed beyond the end of a partition
	LeftOut      string // the partitions that have records and no commit
	Offsets      []group.Offset
}

// groupsByTopic holds each topic's consuming groups, sorted by name. Err says why some may be missing.
type groupsByTopic struct {
	readers map[string][]*consumingGroup
	Err     error
}

// readGroups reads the groups of one topic, or with "" of all.
func readGroups(r *http.Request, topic string) groupsByTopic {
	var groups []group.Group
	var gap error
	c := visit.Client(r)
	c.Timeout += group.ConsoleStepTimeout // reading the groups has timeouts of its own
	err := c.WithConn(r.Context(), func(ctx context.Context, conn *client.Connection) error {
		if topic == "" {
			groups, gap = group.ListWithLag(ctx, conn, group.ConsoleStepTimeout)
			return nil
		}
		readers := group.FindReaders(ctx, conn, group.ConsoleStepTimeout, topic, group.AllIdle)
		groups, gap = readers.Groups, readers.Gap
		return nil
	})
	s := indexByTopic(groups)
	s.Err = cmp.Or(err, gap, group.UnknownOffsets(groups))
	return s
}

func indexByTopic(groups []group.Group) groupsByTopic {
	s := groupsByTopic{readers: map[string][]*consumingGroup{}}
	for _, g := range groups {
		var in *consumingGroup
		for _, o := range g.Offsets { // sorted by topic
			if !o.Committed.OK {
				continue
			}
			if in == nil || in.Offsets[0].Topic != o.Topic {
				in = &consumingGroup{
					Group: g.Group,
					State: g.ShownState(),
					Table: g.Table() != "",
					Mark:  letterLabel(len(s.readers[o.Topic])),
				}
				for _, u := range g.Uncommitted {
					if u.Topic == o.Topic && u.MayHaveRecords() {
						in.Partial, in.LeftOut = true, u.String()
					}
				}
				s.readers[o.Topic] = append(s.readers[o.Topic], in)
			}
			in.Offsets = append(in.Offsets, o)
			in.Partial = in.Partial || !o.Lag.OK
			if o.Lag.OK {
				in.Lag = output.IntOf(in.Lag.N + max(o.Lag.N, 0))
				in.BeyondEnd = in.BeyondEnd || o.Lag.N < 0
			}
		}
	}
	return s
}

// letterLabel returns A to Z, then AA, AB and so on.
func letterLabel(index int) string {
	letter := string(rune('A' + index%26))
	if index < 26 {
		return letter
	}
	return letterLabel(index/26-1) + letter
}

// maxKnown returns the larger of two numbers, where any known number exceeds an unknown one.
func maxKnown(a, b output.OptionalInt) output.OptionalInt {
	if !a.OK || (b.OK && b.N > a.N) {
		return b
	}
	return a
}
