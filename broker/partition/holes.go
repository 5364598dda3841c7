package partition

import (
	"fmt"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// firstLocalReadOffset returns the first offset that is read from the local log: LocalLogStartOffset, or the end of the
// remotely compacted range. It is higher if a later local segment was lost and the remote tier has its records.
func (v *tierView) firstLocalReadOffset() cluster.Offset {
	from := max(v.log.LocalStartOffset(), v.remoteOnlyEndOffset())
	holes := v.log.LostRanges()
	if len(holes) == 0 {
		return from
	}
	remoteEnd := v.remoteEnd()
	for _, hole := range holes {
		if hole.From < remoteEnd {
			from = max(from, min(hole.To, remoteEnd))
		}
	}
	return from
}

// offsetNotFoundError returns the error for an offset that neither tier holds. If the offset is within the log's
// bounds, the error is retriable, because ErrOffsetOutOfRange would make the consumer reset its position.
func (rd *reader) offsetNotFoundError(offset cluster.Offset) error {
	if b := rd.bounds(); offset < b.start || offset > b.end {
		return rd.offsetOutOfRangeError(offset, b)
	}
	return fmt.Errorf("%s: %w: no segment holds offset %d at the moment", rd.name, ErrRemote, offset)
}

// logMissingOffsets logs the range of offsets below the first local segment that the remote tier does not have either.
func (v *tierView) logMissingOffsets() {
	compacted := (v.log.Compacted() && !v.hasRemotePrefix()) || v.uploadingCompactedLog()
	if local, end := v.log.LocalStartOffset(), v.remoteEnd(); end < local && !compacted {
		v.cfg.Logger.Error("records are missing before the first local segment; consumers skip them",
			"partition", v.name, "from", end, "to", local-1,
			"remedy", "if a backup has the segment files, stop the broker and copy them into the partition's folder")
	}
}

// RangeLostToFileChanges returns the offsets that a closed replica lost because another process changed its files.
// Offsets that the remote tier has are ignored.
func (v *tierView) RangeLostToFileChanges() (locallog.MissingRange, error) {
	return v.log.raw().DamagedOffsetRange(max(v.log.StartOffset(), v.remoteEnd()))
}
