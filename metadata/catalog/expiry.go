package catalog

import (
	"iter"

	"strandline/internal/cluster"
)

// MaxExpiredPerCommand is the most segments that one command should expire, because every later command waits while
// it is applied. Proposers keep to it. Apply does not check it, as older releases have committed larger commands.
const MaxExpiredPerCommand = 4096

// LiveAfter yields the live segments that end above an offset, in order. It seeks to the first of them. A scan from
// offset 0 would pass every deleted key that the database has not compacted yet.
func LiveAfter(sum Summary, r Reader, o cluster.Offset) iter.Seq2[Segment, error] {
	return func(yield func(Segment, error) bool) {
		if sum.LiveCount == 0 {
			return
		}
		from := max(o, sum.LogStart)
		first, found, err := r.LiveAtOrBefore(from)
		if err != nil {
			yield(Segment{}, err)
			return
		}
		if found && first.End > o {
			from = first.Base
		}
		r.LiveFrom(from)(yield)
	}
}

// ExpiryStep returns how far the log start can move from one offset towards another, if at most limit segments may
// expire. The result is to itself, or else the end of a segment. The limit must be positive.
func ExpiryStep(sum Summary, r Reader, from, to cluster.Offset, limit int) (cluster.Offset, error) {
	if to <= from {
		return to, nil
	}
	expired := 0
	for s, err := range LiveAfter(sum, r, from) {
		switch {
		case err != nil:
			return from, err
		case s.End > to:
			return to, nil
		case expired == limit:
			return s.Base, nil
		}
		expired++
	}
	return to, nil
}
