package locallog

import (
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// recoverRewrites undoes or finishes the rewrites that a crash interrupted, and returns
// the names that are left in the folder.
func (ld *loader) recoverRewrites(names []string) ([]string, error) {
	changed := false
	for _, name := range names {
		digits, ok := strings.CutSuffix(name, rewriteManifestSuffix+segment.SwapSuffix)
		if !ok {
			continue
		}
		first, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			continue
		}
		changed = true
		if slices.Contains(names, segment.Name(cluster.Offset(first), segment.LogSuffix)+segment.CleanedSuffix) {
			err = ld.undoRewrite(name)
		} else {
			err = ld.finishRewrite(name, names)
		}
		if err != nil {
			return nil, err
		}
	}
	if !changed {
		return names, nil
	}
	return ld.log.config.FS.List(ld.log.config.Dir)
}

// undoRewrite durably removes the .replaced file of an uncommitted rewrite, and then
// the rewrite's other files.
func (ld *loader) undoRewrite(manifestName string) error {
	fs, dir := ld.log.config.FS, ld.log.config.Dir
	if err := fs.Remove(path.Join(dir, manifestName)); err != nil {
		return err
	}
	if err := fs.SyncDir(dir); err != nil {
		return err
	}
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		ofRewrite := strings.HasSuffix(name, segment.SwapSuffix) || strings.HasSuffix(name, segment.CleanedSuffix)
		if ofRewrite && !ld.isFolder(name) {
			if err := fs.Remove(path.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return fs.SyncDir(dir)
}

// finishRewrite removes the replaced segments and gives the new files their
// names.
func (ld *loader) finishRewrite(manifestName string, names []string) error {
	fs, dir := ld.log.config.FS, ld.log.config.Dir
	data, err := disk.ReadFile(fs, path.Join(dir, manifestName))
	if err != nil {
		return err
	}
	var run []cluster.Offset
	for field := range strings.FieldsSeq(string(data)) {
		n, err := strconv.ParseInt(field, 10, 64)
		if err != nil {
			return &segment.CorruptError{File: path.Join(dir, manifestName), Cause: err}
		}
		run = append(run, cluster.Offset(n))
	}
	if len(run) < 3 {
		return &segment.CorruptError{File: path.Join(dir, manifestName), Cause: errors.New("too short")}
	}
	first := run[0]
	next := run[1]
	outs := run[2:]
	ld.log.logger().Info("a stop cut off a rewrite of segments, which is finished", "from", first, "to", next-1)
	for _, name := range names {
		base, suffix, ok := segment.ParseName(name)
		if !ok || suffix == segment.SnapshotSuffix || base < first || base >= next {
			continue
		}
		if slices.Contains(outs, base) &&
			!slices.Contains(names, segment.Name(base, segment.LogSuffix)+segment.SwapSuffix) {
			continue // already renamed; any remaining indexes replace the old ones
		}
		if err := fs.Remove(path.Join(dir, name)); err != nil {
			return err
		}
	}
	for _, base := range outs {
		if err := segment.RenameFiles(ld.log.location, base, segment.SwapSuffix, ""); err != nil {
			return err
		}
	}
	if err := fs.SyncDir(dir); err != nil {
		return err
	}
	if err := fs.Remove(path.Join(dir, manifestName)); err != nil {
		return err
	}
	return fs.SyncDir(dir)
}
