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
func (ld *loader) cleanUpFolder() ([]cluster.Offset, error) {
	fs, dir := ld.log.config.FS, ld.log.config.Dir
	names, err := fs.List(dir)
	if err != nil {
		return nil, err
	}
	if names, err = ld.recoverRewrites(names); err != nil {
		return nil, err
	}
	if err := ld.reviewSalvages(names); err != nil { // their marks are leftovers from here on
		return nil, err
	}
	ld.syncUnconfirmed = slices.Contains(names, SyncMarkName)
	ld.log.syncMarked = ld.syncUnconfirmed
	changed := false
	for _, name := range names {
		if !isLeftover(name) || ld.isFolder(name) {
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
	return ld.classifyFiles(names)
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

// isFolder reports whether a name is that of a folder. A log makes none, so it belongs to another program.
func (ld *loader) isFolder(name string) bool {
	info, err := ld.log.config.FS.Stat(path.Join(ld.log.config.Dir, name))
	return err == nil && info.Dir
}

// classifyFiles finds segments and snapshots, and removes indexes without a log.
func (ld *loader) classifyFiles(names []string) ([]cluster.Offset, error) {
	var bases []cluster.Offset
	for _, name := range names {
		switch o, suffix, ok := segment.ParseName(name); {
		case !ok:
			ld.noteDamageMark(name)
		case suffix == segment.LogSuffix:
			bases = append(bases, o)
		case suffix == segment.SnapshotSuffix:
			ld.log.addSnapshotOffset(o)
		}
	}
	slices.Sort(bases)
	for _, name := range names {
		o, suffix, ok := segment.ParseName(name)
		if !ok || suffix == segment.LogSuffix || suffix == segment.SnapshotSuffix {
			continue
		}
		if _, found := slices.BinarySearch(bases, o); !found {
			if err := ld.log.config.FS.Remove(path.Join(ld.log.config.Dir, name)); err != nil {
				return nil, err
			}
		}
	}
	return bases, nil
}
