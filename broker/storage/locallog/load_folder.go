package locallog

import (
	"path"
	"slices"
	"strings"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// cleanUpFolder removes leftovers, finishes or undoes interrupted rewrites, and returns
// the base offsets of the segments.
func (l *Log) cleanUpFolder() ([]cluster.Offset, error) {
	fs, dir := l.config.FS, l.config.Dir
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	if names, err = l.recoverRewrites(names); err != nil {
		return nil, err
	}
	l.syncUnconfirmed = slices.Contains(names, SyncMarkName)
	l.syncMarked = l.syncUnconfirmed
	changed := false
	for _, name := range names {
		if !isLeftover(name) {
			continue
		}
		changed = true
		if err := fs.Remove(path.Join(dir, name)); err != nil {
			return nil, err
		}
	}
	if changed {
		if err := fs.SyncDir(dir); err != nil {
			return nil, err
		}
		if names, err = fs.List(dir); err != nil {
			return nil, err
		}
	}
	return l.classifyFiles(names)
}

// isLeftover reports whether a file can be deleted once interrupted rewrites are recovered.
func isLeftover(name string) bool {
	for _, suffix := range []string{segment.DeletedSuffix, segment.CleanedSuffix, segment.SwapSuffix, ".tmp"} {
		if strings.HasSuffix(name, suffix) {
			return name != InventoryName && name != BasisName
		}
	}
	return false
}

// classifyFiles finds segments and snapshots, and removes indexes without a log.
func (l *Log) classifyFiles(names []string) ([]cluster.Offset, error) {
	var bases []cluster.Offset
	for _, name := range names {
		switch o, suffix, ok := segment.ParseName(name); {
		case !ok:
			l.noteDamageMark(name)
		case suffix == segment.LogSuffix:
			bases = append(bases, o)
		case suffix == segment.SnapshotSuffix:
			l.addSnapshotOffset(o)
		}
	}
	slices.Sort(bases)
	for _, name := range names {
		o, suffix, ok := segment.ParseName(name)
		if !ok || suffix == segment.LogSuffix || suffix == segment.SnapshotSuffix {
			continue
		}
		if _, found := slices.BinarySearch(bases, o); !found {
			if err := l.config.FS.Remove(path.Join(l.config.Dir, name)); err != nil {
				return nil, err
			}
		}
	}
	return bases, nil
}
