package replicas

import (
	"cmp"
	"context"
	"slices"

	"strandline/broker/storage/cleaner"
)

// wholeLogKeptBytes is how much a whole log must be able to free before it gives way to a full disk. Less is not worth
// it, because applications cannot start without such topics.
const wholeLogKeptBytes = 1 << 30

// giveUpWholeLog turns the largest whole log into a tail, if the directory is full although all else has been evicted.
// The next round can evict that tail's segments like any others.
func (s *Space) giveUpWholeLog(ctx context.Context, d *dir, here []*replica) {
	if !d.room.full.Load() || s.takesWritesAgain(d) {
		return
	}
	large := slices.DeleteFunc(slices.Clone(here), func(r *replica) bool {
		if !r.p.HasWholeLog() || r.p.LocalBytes() <= s.wholeLogKeptBytes || r.p.CheckWritable() != nil {
			return true
		}
		return r.p.DispensableBytes() <= s.wholeLogKeptBytes // this asks the store, so it comes last
	})
	slices.SortFunc(large, func(a, b *replica) int { return cmp.Compare(b.p.LocalBytes(), a.p.LocalBytes()) })
	for _, r := range large {
		size := r.p.LocalBytes()
		removed, bytes, err := r.p.GiveUpWholeLog(ctx)
		s.retention.countRemoved(r, removed, bytes, cleaner.ReasonDiskPressure)
		if err != nil {
			s.logger.Debug("a whole log cannot leave a full directory", "partition", r.Key.String(), "err", err)
		}
		_ = r.p.PurgeDeletedFiles()
		if !r.p.HasWholeLog() {
			const message = "a full log directory gives up the whole log of a compacted partition; its reads now need the store"
			s.logger.Warn(message, "partition", r.Key.String(), "dir", d.Path, "local_bytes", size,
				"remedy", "add room, and the log grows back")
			return
		}
	}
}

// takesWritesAgain reports whether a full directory has gained enough room that the next check ends the shortage.
func (s *Space) takesWritesAgain(d *dir) bool {
	usage, err := s.measure(d)
	return err != nil || usage.FreeBytes >= d.room.resumeThreshold(usage, s.reserve)
}
