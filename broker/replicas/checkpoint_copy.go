package replicas

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path"

	"strandline/metadata/cluster"
	"strandline/metadata/disk"
)

// copySuffix ends the name of a checkpoint's checksummed copy. Kafka's format has
// no room for a checksum, and a wrong digit in it deletes or revives records.
const copySuffix = ".copy"

// checkpointCopy is the content of such a copy: a line with the checksum, a line
// with the index, and the checkpoint's text.
type checkpointCopy struct {
	// index is that of the metadata image at the time of writing. Each run rewrites
	// its copies once it is registered. So a copy from before the last registration
	// is stale: it was restored, a version that keeps no copies has run since, or the
	// last run was killed right after its registration.
	index   uint64
	offsets map[folderKey]cluster.Offset
}

// encode writes the copy. salt names directory and checkpoint, so that the copy of
// another one fails the checksum.
func (c checkpointCopy) encode(salt string) []byte {
	body := fmt.Sprintf("image_index: %d\n%s", c.index, encodeOffsets(c.offsets))
	return fmt.Appendf(nil, "%s %08x\n%s", checksumKey, crc32.Checksum([]byte(salt+body), castagnoli), body)
}

func parseCopy(data []byte, salt string) (c checkpointCopy, ok bool) {
	parts := bytes.SplitN(data, []byte("\n"), 3)
	if len(parts) < 3 {
		return c, false
	}
	_, err := fmt.Sscanf(string(parts[1]), "image_index: %d", &c.index)
	if err == nil {
		c.offsets, err = parseOffsets(parts[2])
	}
	return c, err == nil && bytes.Equal(c.encode(salt), data)
}

// confirms reports whether the copy, which may be nil, has this offset for the folder.
// An entry from before the folder was made is about a deleted topic of the same name.
func (c *checkpointCopy) confirms(f folder, offset cluster.Offset) bool {
	return c != nil && f.meta.index <= c.index && c.offsets[f.key] == offset
}

// loadCopy reads a checkpoint's copy, nil where there is no intact one. From now
// on each write of the checkpoint writes the copy first.
func (m *Manager) loadCopy(d *dir, f *offsetFile) (*checkpointCopy, error) {
	name := path.Base(f.name) + copySuffix
	salt := d.id.String() + name
	f.encodeCopy = func(offsets map[folderKey]cluster.Offset) []byte {
		return checkpointCopy{m.cfg.Watch.Image().Index(), offsets}.encode(salt)
	}
	data, err := disk.ReadFile(m.fs, f.name+copySuffix)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, &DirError{Dir: d.path, Reason: name + " cannot be read", Cause: err}
	}
	c, ok := parseCopy(data, salt)
	if !ok {
		m.cfg.Logger.Warn("the copy of a checkpoint is damaged and is written again", "dir", d.path, "file", name)
		return nil, nil
	}
	return &c, nil
}

// verifyCheckpoints corrects a directory's loaded checkpoints and its
// clean-shutdown file by the copies. It returns the copy of the log starts, or nil, and
// whether that copy is current, which makes the log starts certain.
func (m *Manager) verifyCheckpoints(d *dir) (starts *checkpointCopy, certain bool, err error) {
	starts, err = m.loadCopy(d, &d.starts)
	if err != nil {
		return nil, false, err
	}
	points, err := m.loadCopy(d, &d.recovery)
	if err != nil {
		return nil, false, err
	}
	lastRun := cluster.NoBrokerEpoch
	if b, ok := m.cfg.Watch.Image().Broker(m.self); ok {
		lastRun = b.Epoch
	}
	current := func(c *checkpointCopy) bool { return c != nil && int64(c.index) >= int64(lastRun) }
	if current(starts) {
		m.correct(&d.starts, starts.offsets)
	} else if starts != nil {
		m.correct(&d.starts, m.startsAtLeast(d, starts))
	}
	if current(points) {
		// A point that is too low costs only a scan, and operators remove entries on purpose.
		capped := d.recovery.all()
		for k, o := range capped {
			capped[k] = min(o, points.offsets[k])
		}
		m.correct(&d.recovery, capped)
	}
	if d.clean && d.epoch >= 0 && (d.epoch < lastRun || current(points) && uint64(d.epoch) > points.index) {
		m.cfg.Logger.Warn("the clean-shutdown file is not from the last run and is ignored", "dir", d.path, "broker_epoch", d.epoch, "last_broker_epoch", lastRun)
		d.clean, d.outdated = false, d.epoch < lastRun
	}
	return starts, current(starts), nil
}

// startsAtLeast raises the log starts to those of a stale copy, for the folders
// that existed when it was written.
func (m *Manager) startsAtLeast(d *dir, stale *checkpointCopy) map[folderKey]cluster.Offset {
	starts := d.starts.all()
	for k, o := range stale.offsets {
		if o <= starts[k] {
			continue
		}
		if f, empty, err := readFolder(m.fs, d, k); err == nil && !empty && f.meta.index <= stale.index {
			starts[k] = o
		}
	}
	return starts
}

func (m *Manager) correct(f *offsetFile, offsets map[folderKey]cluster.Offset) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !maps.Equal(f.offsets, offsets) {
		m.cfg.Logger.Warn("checkpoint differs from its checksummed copy and is corrected", "file", f.name)
		f.offsets = offsets
		f.changes++
	}
}

// renewCopies rewrites the copies once in a run, as soon as the image has this
// run's registration. A write that fails is repeated with the next checkpoint.
func (m *Manager) renewCopies() {
	if epoch := m.epoch.Load(); m.copiesRenewed || epoch < 0 || m.cfg.Watch.Image().Index() < uint64(epoch) {
		return
	}
	m.copiesRenewed = true
	for _, d := range m.cfg.Dirs.dirs {
		for _, f := range []*offsetFile{&d.starts, &d.recovery} {
			if d.offlineErr() != nil {
				break
			}
			f.touch()
			if err := f.writeChanges(); err != nil {
				m.dirTrouble(d, err)
			}
		}
	}
}
