package replicas

import (
	"cmp"
	"context"
	"slices"

	"strandline/broker/storage/cleaner"
	"strandline/internal/disk"
)

const (
	// filesPerSegment counts the records, two indexes and the producer snapshot.
	filesPerSegment = 4
	// inodeEvictionStep is the most segments that a replica gives up at once.
	inodeEvictionStep = 128
	// inodeEvictionTime is how long one round may go on evicting. The other housekeeping waits meanwhile.
	inodeEvictionTime = reclaimSpaceInterval / 2
)

// inodePressure decides when uploaded segments are evicted to free inodes: from below a tenth of the file system's
// inodes until an eighth are free. A file system that reports no count never has this pressure.
type inodePressure struct {
	wanted uint64 // inodes to free; 0 without pressure
	// miscounted: a test write has created more files than the file system reports as free.
	miscounted bool
}

// update applies a measurement; probed says that a test write has just succeeded.
func (p *inodePressure) update(u disk.Usage, probed bool) {
	p.miscounted = (p.miscounted || probed) && u.FreeInodes < inodesReserved
	begin, end := u.TotalInodes/10, u.TotalInodes/8
	switch {
	case p.miscounted || u.FreeInodes >= end:
		p.wanted = 0
	case p.wanted > 0 || u.FreeInodes < begin:
		p.wanted = end - u.FreeInodes
	}
}

// evictForInodes runs one round of evictions, if the directory is short of inodes. Every segment frees equally many,
// so the replicas with the most uploaded segments go first. Each gives up at most its older half.
func (s *Space) evictForInodes(ctx context.Context, d *dir, here []*replica) {
	if d.room.inodes.wanted == 0 {
		return
	}
	uploaded := map[*replica]int{}
	for _, r := range here {
		uploaded[r] = len(s.retention.removalsFor(r, cleaner.ReasonDiskPressure))
	}
	mostFirst := func(a, b *replica) int { return cmp.Compare(uploaded[b], uploaded[a]) }
	deadline := s.now().Add(inodeEvictionTime)
	for _, r := range slices.SortedFunc(slices.Values(here), mostFirst) {
		usage, err := s.measure(d)
		if err != nil {
			return
		}
		d.room.inodes.update(usage, false)
		wanted := int((d.room.inodes.wanted + filesPerSegment - 1) / filesPerSegment)
		removals := s.retention.removalsFor(r, cleaner.ReasonDiskPressure)
		count := min(wanted, (len(removals)+1)/2, inodeEvictionStep)
		if count == 0 {
			return
		}
		s.evictBelow(r, removals[count-1].Segment.Next, cleaner.ReasonFewInodes)
		if ctx.Err() != nil || s.now().After(deadline) {
			return
		}
	}
}
