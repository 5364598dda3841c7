package logdir

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// checkLogStarts validates a log start checkpoint that has no up-to-date checksummed copy. loadErr is the error from
// loading it, if any. It fails startup if continuing would serve deleted records or discard a whole log.
//
// A log start offset past the log's end is not always corruption. A follower, or a leader on a full disk, checkpoints
// that offset before syncing its records, which a power loss can then remove. The offset is accepted if the stale copy
// confirms it.
func (l Loader) checkLogStarts(d *Dir, stale *checkpointCopy, loadErr error) error {
	if errors.Is(loadErr, errMissingCheckpoint) && !d.Clean {
		// Only warn, because the process may have been killed before it first wrote this file.
		l.Logger.Warn(
			"log start offsets are missing; if the file was removed, repeat DeleteRecords for topics without a remote tier",
			"dir", d.Path, "file", LogStartCheckpointName)
		return nil
	}
	for _, f := range d.readableFolders(l.FS) {
		if !l.StartsByCheckpoint(f.TopicPartition()) {
			continue
		}
		if loadErr != nil {
			return &Error{
				Dir: d.Path, Cause: loadErr,
				Reason: LogStartCheckpointName +
					" is unusable and has no current copy, so deleted records could be served again",
				Remedy: fmt.Sprintf(
					`restore the file; or start each log at its first segment with: printf '0\n0\n' > %s and then repeat DeleteRecords`,
					d.Starts.name,
				),
			}
		}
		if start, _ := d.Starts.Get(f.Key); !stale.confirms(f, start) && l.logEndsBelow(f, start) {
			return &Error{
				Dir: d.Path,
				Reason: fmt.Sprintf("%s starts %s at offset %d, past the end of its log, which would delete all its records",
					LogStartCheckpointName, f.Key, start),
				Remedy: fmt.Sprintf("correct the offset in that file; if it is right, remove the .log files in %s", f.Path()),
			}
		}
	}
	return nil
}

// rejectRaisedLogStarts handles log start offsets that are higher than in a copy that the last run ended too early to
// renew. Every write of the checkpoint writes the copy first, so that run cannot have raised them. Either the checkpoint
// is damaged and would delete records, or the copies were restored and would revive deleted records. Startup fails if
// both would do harm. For other partitions, such as those of internal topics, the copy's offset counts.
func (l Loader) rejectRaisedLogStarts(d *Dir, stale *checkpointCopy) error {
	starts := d.Starts.All()
	for k, start := range starts {
		copied := stale.offsets[k]
		if start <= copied {
			continue
		}
		f, empty, err := ReadFolder(l.FS, d, k)
		if err == nil && !empty && l.StartsByCheckpoint(f.TopicPartition()) {
			return &Error{
				Dir: d.Path,
				Reason: fmt.Sprintf("%s starts %s at offset %d, but its checksummed copy from an earlier run has %d",
					LogStartCheckpointName, k, start, copied),
				Remedy: fmt.Sprintf(
					"to keep the records in between, change the offset to %d in %s; if they were deleted, remove %s",
					copied,
					d.Starts.name,
					d.Starts.name+CopySuffix,
				),
			}
		}
		starts[k] = copied
	}
	l.correctCheckpoint(&d.Starts, starts)
	return nil
}

// logEndsBelow reports whether an unopened log ends below the offset. It reads the last segment only if no other file
// shows that the log got that far. It returns false if the segment cannot be opened; opening the log reports that error
// later.
func (l Loader) logEndsBelow(f Folder, offset cluster.Offset) bool {
	point, _ := f.in.Recovery.Get(f.Key)
	mark, _ := f.in.Marks.Get(f.Key)
	if offset <= max(point, mark) {
		return false
	}
	bases, _ := FoundFolder{Path: f.Path()}.SegmentBaseOffsets(l.FS)
	if len(bases) == 0 || offset <= slices.Max(bases) {
		return false
	}
	base := slices.Max(bases)
	name := path.Join(f.Path(), segment.Name(base, segment.LogSuffix))
	file, err := l.FS.OpenReadOnly(name)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	size, err := file.Size()
	if err != nil {
		return false
	}
	end := base
	for b, err := range segment.Batches(file, size, 0, base, name) {
		if err != nil {
			return end >= point && !errors.Is(err, disk.ErrUnreadable) // recovery ends the log only at a torn write
		}
		if end = b.Batch.NextOffset(); end >= offset {
			return false
		}
	}
	return true
}
