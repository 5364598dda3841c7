package replicas

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"strandline/broker/segment"
	"strandline/metadata/cluster"
)

// checkLogStarts judges a log start checkpoint that no current copy confirms. lost
// says why it could not be loaded. The start is refused where going on would serve
// deleted records or discard a whole log.
//
// A power loss can leave a log below its true start: a follower stores the start before
// its records are synced, and so does a leader on a full disk. The stale copy, if there
// is one, tells such an offset from a damaged one.
func (m *Manager) checkLogStarts(d *dir, stale *checkpointCopy, lost error) error {
	if errors.Is(lost, errMissingCheckpoint) && !d.clean {
		// A kill can precede the first write of this file.
		m.cfg.Logger.Warn("log start offsets are missing; if the file was removed, repeat DeleteRecords for topics without a remote tier", "dir", d.path, "file", logStartName)
		return nil
	}
	for _, f := range m.cfg.Dirs.readableFolders(d) {
		if !m.startsByCheckpoint(f) {
			continue
		}
		if lost != nil {
			return &DirError{
				Dir: d.path, Cause: lost,
				Reason: logStartName + " is unusable and has no current copy, so deleted records could be served again",
				Remedy: fmt.Sprintf(`restore the file; or start each log at its first segment with: printf '0\n0\n' > %s and then repeat DeleteRecords`, d.starts.name),
			}
		}
		if start, _ := d.starts.get(f.key); !stale.confirms(f, start) && m.endsBelow(f, start) {
			return &DirError{
				Dir:    d.path,
				Reason: fmt.Sprintf("%s starts %s at offset %d, past the end of its log, which would delete all its records", logStartName, f.key, start),
				Remedy: fmt.Sprintf("correct the offset in that file; if it is right, remove the .log files in %s", f.path()),
			}
		}
	}
	return nil
}

// startsByCheckpoint reports whether only the checkpoint records a log's start. The
// catalog has those of tiered logs, and internal topics refuse DeleteRecords.
func (m *Manager) startsByCheckpoint(f folder) bool {
	topic, _, exists := m.cfg.Watch.Image().Partition(f.tp())
	if !exists || cluster.InternalTopic(topic.Name) {
		return false
	}
	return !m.startsByCatalog(f)
}

// startsByCatalog reports whether the catalog has a log's start.
func (m *Manager) startsByCatalog(f folder) bool {
	if m.cfg.Remote == nil {
		return false
	}
	_, known := m.cfg.Remote.LogStartOffset(f.tp())
	return known
}

// endsBelow reports whether an unopened log ends below the offset. It reads the last
// segment only if no other file shows that the log got that far. Opening the log
// reports files that cannot be opened.
func (m *Manager) endsBelow(f folder, offset cluster.Offset) bool {
	point, _ := f.dir.recovery.get(f.key)
	mark, _ := f.dir.marks.get(f.key)
	if offset <= max(point, mark) {
		return false
	}
	bases, _ := FoundFolder{Path: f.path()}.Bases(m.fs)
	if len(bases) == 0 || offset <= slices.Max(bases) {
		return false
	}
	base := slices.Max(bases)
	name := path.Join(f.path(), segment.Name(base, segment.LogSuffix))
	file, err := m.fs.OpenReadOnly(name)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	size, err := file.Size()
	if err != nil {
		return false
	}
	for b, err := range segment.Batches(file, size, 0, base, name) {
		if err != nil {
			break // recovery ends the log here too
		}
		if b.Batch.NextOffset() >= offset {
			return false
		}
	}
	return true
}
