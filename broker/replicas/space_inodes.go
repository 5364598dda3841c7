package replicas

import (
	"cmp"
	"context"
	"slices"
	"time"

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
	// inodeWarningDelay gives evictions time to end a shortage before the operator is told.
	inodeWarningDelay = time.Minute
	inodeRemedy       = "check `df -i` and `strandline tier status`, then enlarge the disk or remove other programs' files"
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

// reportInodes logs a lasting shortage of inodes once. A full directory has its own report.
func (s *Space) reportInodes(d *dir, u disk.Usage, now time.Time) {
	h := &d.room
	switch {
	case h.inodes.wanted == 0 || h.full.Load():
		h.inodesShortSince = time.Time{}
		h.inodeWarning.Store(false)
	case h.inodesShortSince.IsZero():
		h.inodesShortSince = now
	case now.Sub(h.inodesShortSince) >= inodeWarningDelay && !h.inodeWarning.Load():
		h.inodeWarning.Store(true)
		s.logger.Warn("log directory has few free inodes",
			"dir", d.Path, "free_inodes", u.FreeInodes, "total_inodes", u.TotalInodes, "remedy", inodeRemedy)
	}
}

// InodeWarnings describes each log directory that still takes writes, but has a lasting shortage of inodes.
func (s *Space) InodeWarnings() (warnings []string) {
	for _, d := range s.dirs {
		if d.room.inodeWarning.Load() && d.offlineErr() == nil {
			warnings = append(warnings, "log directory "+d.Path+" has few free inodes: "+inodeRemedy)
		}
	}
	return warnings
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
