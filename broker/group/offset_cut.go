package group

import (
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
)

// ErrCutUnknown withholds an offset that a cut may still lower. It matches ErrUnstableOffset.
var ErrCutUnknown = fmt.Errorf("%w: its partition may have lost records", ErrUnstableOffset)

// AwaitsCut reports whether any offset has ErrCutUnknown.
func (r OffsetFetchResponse) AwaitsCut() bool {
	return slices.ContainsFunc(r.Offsets, func(o FetchedOffset) bool { return errors.Is(o.Err, ErrCutUnknown) })
}

// AfterCuts returns the offset at which the group resumes: no higher than any cut that came after the commit. final is
// false if it may yet be lowered, because the offset of such a cut is not known, or because another cut is awaited.
func (o CommittedOffset) AfterCuts(cuts cluster.Cuts, awaited bool) (_ CommittedOffset, final bool) {
	// Without NextEpoch, the commit may be later than the cuts. LeaderEpoch cannot tell: some clients always send 0.
	if o.Mirrored || o.Offset <= 0 || o.NextEpoch == 0 {
		return o, true
	}
	// A commit of records from a cut's own epoch came after that cut, even if the coordinator had not seen it yet.
	// Nothing checks a client's epoch, so it counts for no other cut.
	nextEpoch := o.NextEpoch
	if own := slices.IndexFunc(cuts, func(c cluster.Cut) bool { return c.Epoch == o.LeaderEpoch }); own >= 0 {
		cuts = slices.Concat(cuts[:own], cuts[own+1:])
		nextEpoch = max(nextEpoch, o.LeaderEpoch+1)
	}
	limit, final := cuts.Limit(o.Offset, o.NextEpoch)
	if limit < o.Offset {
		o.NextEpoch = nextEpoch // the result may be stored, and must stay after its own cut without LeaderEpoch
		o.Offset = limit
		o.LeaderEpoch = cluster.NoLeaderEpoch // it belonged to a lost record, and a client would validate it
	}
	return o, final && !awaited
}

// Record returns the record that stores the offset for a group.
func (o StoredOffset) Record(groupID string) Record {
	r, _ := appendOffsetRecord(nil, groupID, o.Topic, o.Partition, o.CommittedOffset)
	return r
}
