package replay

import (
	"cmp"
	"math"
	"slices"

	"strandline/internal/cluster"
	"strandline/tiering/journalobject"
)

// span is a range of a log with one leader epoch: a piece, or several that touch.
type span struct {
	epoch, epochBefore cluster.LeaderEpoch
	base, end          cluster.Offset
}

func spanOf(e journalobject.Entry) span { return span{e.Epoch, e.EpochBefore, e.Base, e.End} }

// touches reports whether next begins within s or at its end, in the same history.
func (s span) touches(next span) bool {
	return next.epoch == s.epoch && next.base >= s.base && next.base <= s.end
}

// logEnd is where a partition's segment objects end.
type logEnd struct {
	offset cluster.Offset
	// epoch is that of the last record, or NoLeaderEpoch without a segment object.
	epoch cluster.LeaderEpoch
}

// mayFollow reports whether s has records that could come after the log's.
func (s span) mayFollow(log logEnd) bool { return s.end > log.offset && s.epoch >= log.epoch }

// joint returns the leader epoch of the record to which s attaches, in a log that reaches at least the offset from.
// The history before an offset is the same in all logs that have the same epoch there (I3).
func (s span) joint(from cluster.Offset) cluster.LeaderEpoch {
	if s.base < from || s.epochBefore == cluster.NoLeaderEpoch {
		return s.epoch
	}
	return s.epochBefore
}

// attachesTo reports whether s directly continues a log.
func (s span) attachesTo(log logEnd) bool {
	beganAtLogStart := s.base == log.offset && s.epochBefore == cluster.NoLeaderEpoch
	return s.base <= log.offset &&
		(log.epoch == cluster.NoLeaderEpoch || s.joint(log.offset) == log.epoch || beganAtLogStart)
}

// link is a span's part in a chain.
type link struct {
	index int // of the span
	// end is below the span's end if a later leader has replaced the rest.
	end cluster.Offset
}

// chainOf returns the latest history that continues a log without a gap (R1), in the order of its offsets.
func chainOf(spans []span, log logEnd) (chain []link) {
	order := make([]int, len(spans))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Or(cmp.Compare(spans[a].epoch, spans[b].epoch), cmp.Compare(spans[a].base, spans[b].base))
	})
	const none = -1
	before := make([]int, len(spans))     // the span to which each one attaches
	tips := map[cluster.LeaderEpoch]int{} // the attached span of each epoch that reaches furthest
	latest := none
	for _, i := range order {
		s := spans[i]
		if tip, found := tips[s.epoch]; !s.mayFollow(log) || (found && s.end <= spans[tip].end) {
			continue
		}
		switch tip, found := tips[s.joint(log.offset)]; {
		case s.attachesTo(log):
			before[i] = none
		case s.base > log.offset && found && spans[tip].end >= s.base:
			before[i] = tip
		default:
			continue
		}
		tips[s.epoch], latest = i, i
	}
	// Going back, each span counts only below its successor. A span that begins there or later adds nothing.
	limit := cluster.Offset(math.MaxInt64)
	for i := latest; i != none; i = before[i] {
		if spans[i].base < limit {
			chain = append(chain, link{i, min(spans[i].end, limit)})
			limit = spans[i].base
		}
	}
	slices.Reverse(chain)
	return chain
}

// latestOf returns the span at the end of the latest history, whether or not it is linked. spans must not be empty.
func latestOf(spans []span) span {
	return slices.MaxFunc(spans, func(a, b span) int {
		return cmp.Or(cmp.Compare(a.epoch, b.epoch), cmp.Compare(a.end, b.end))
	})
}
