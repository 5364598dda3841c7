package locallog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// loadCompactionCheckpoint reads the compaction checkpoint of a log with segments at bases.
// If the file is damaged, it assumes that every sealed segment was rewritten and
// lost tombstones. Tailing readers then start over, and recovery does not mistake
// an offset gap for a torn write.
func (l *Log) loadCompactionCheckpoint(bases []cluster.Offset) error {
	data, err := disk.ReadFile(l.config.FS, l.compactionCheckpointPath())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	c, err := parseCompactionCheckpoint(data)
	if err == nil && bytes.Contains(data, []byte(compactionChecksumKey)) &&
		!bytes.Equal(data, c.encode(l.config.Identity)) {
		err = fmt.Errorf("%w: wrong checksum", errBadCompactionCheckpoint)
	}
	switch {
	case errors.Is(err, errNewerCompactionVersion):
		return &segment.CorruptError{File: l.compactionCheckpointPath(), Cause: err}
	case err != nil:
		l.logger().Warn(
			"what compaction has done is not known any more: deletions of everything but the last segment may be gone",
			"file", l.compactionCheckpointPath(), "error", err)
		below := cluster.Offset(0)
		if len(bases) > 0 {
			below = bases[len(bases)-1]
		}
		return l.updateCompactionCheckpoint(func(c *compactionCheckpoint) {
			*c = compactionCheckpoint{known: true, removedBelow: below, durableBelow: below}
		})
	}
	l.mu.compaction = c
	return nil
}

// durableBelow is the exclusive end of the records known to be durable at Open.
func (l *Log) durableBelow() cluster.Offset {
	return max(l.config.RecoveryPoint, l.mu.compaction.durableBelow)
}

// loadBasis reads the basis at Open. A compacted log without a usable file may have relied on every sealed segment.
func (l *Log) loadBasis() error {
	data, err := disk.ReadFile(l.config.FS, path.Join(l.config.Dir, BasisName))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	missing := err != nil
	if missing && !l.Compacted() {
		return nil
	}
	var b CompactionBasis
	_, err = fmt.Sscanf(string(data), basisFormat, &b.End, &b.Epoch)
	if err != nil || !bytes.Equal(data, b.encode(l.config.Identity)) {
		b = l.BasisAt(l.ActiveBase())
		l.basisAssumed = true
	}
	l.basis.Store(&b)
	return l.dropBasisIfEmpty() // completes an interrupted truncation
}
