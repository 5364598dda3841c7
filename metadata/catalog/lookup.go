package catalog

import "strandline/internal/cluster"

// The lookups in this file find nothing during an import.

// FindOffset returns the live segment that holds o.
func FindOffset(sum Summary, r Reader, o cluster.Offset) (Segment, bool, error) {
	if o >= sum.RemoteEnd || sum.Readable().LiveCount == 0 {
		return Segment{}, false, nil
	}
	s, ok, err := r.LiveAtOrBefore(o)
	if err != nil || !ok || s.End <= o {
		return Segment{}, false, err
	}
	return s, true, nil
}

// FindTimestamp returns the first live segment that ends after offset from and has a MaxTimestamp of at least ts. It
// uses a binary search, followed by a linear scan if the highest timestamp belonged to a segment that has since
// expired.
func FindTimestamp(sum Summary, r Reader, ts int64, from cluster.Offset) (Segment, bool, error) {
	if ts > sum.MaxTimestamp || from >= sum.RemoteEnd || sum.Readable().LiveCount == 0 {
		return Segment{}, false, nil
	}
	base := from
	if s, ok, err := FindOffset(sum, r, from); err != nil {
		return Segment{}, false, err
	} else if ok {
		base = s.Base
	}
	base, err := binarySearchLiveSegments(r, base, sum.RemoteEnd, func(s Segment) bool {
		return s.PrefixMaxTimestamp >= ts
	})
	if err != nil {
		return Segment{}, false, err
	}
	for s, err := range r.LiveFrom(base) {
		if err != nil {
			return Segment{}, false, err
		}
		if s.Object.MaxTimestamp >= ts {
			return s, true, nil
		}
	}
	return Segment{}, false, nil
}

// FindEpoch returns the last live segment whose first batch has a leader epoch of at most e, or false if there is none.
// If the segment's LastEpoch is above e, epoch e ends inside the segment. Otherwise it ends at or after the segment's
// end.
func FindEpoch(sum Summary, r Reader, e cluster.LeaderEpoch) (Segment, bool, error) {
	if sum.Readable().LiveCount == 0 {
		return Segment{}, false, nil
	}
	base, err := binarySearchLiveSegments(r, 0, sum.RemoteEnd, func(s Segment) bool { return s.Object.FirstEpoch > e })
	if err != nil || base == 0 {
		return Segment{}, false, err
	}
	s, ok, err := r.LiveAtOrBefore(base - 1)
	if err != nil || !ok || s.Object.FirstEpoch > e {
		return Segment{}, false, err
	}
	return s, true, nil
}

// binarySearchLiveSegments returns the base offset of the first live segment that starts in [lo, hi) and satisfies
// matches, or hi if there is none. As with sort.Search, once matches is true for a segment it must be true for all
// later segments.
func binarySearchLiveSegments(r Reader, lo, hi cluster.Offset, matches func(Segment) bool) (cluster.Offset, error) {
	for lo < hi {
		mid := lo + (hi-lo)/2
		s, ok, err := r.LiveAtOrBefore(mid)
		switch {
		case err != nil:
			return 0, err
		case !ok || s.Base < lo:
			lo = mid + 1 // nothing starts in [lo, mid]
		case matches(s):
			hi = s.Base
		default:
			lo = s.End
		}
	}
	return hi, nil
}
