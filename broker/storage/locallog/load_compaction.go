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
func (ld *loader) loadCompactionCheckpoint(bases []cluster.Offset) error {
	data, err := disk.ReadFile(ld.log.config.FS, ld.log.compactionCheckpointPath())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	c, err := parseCompactionCheckpoint(data)
	if err == nil && bytes.Contains(data, []byte(compactionChecksumKey)) &&
		!bytes.Equal(data, c.encode(ld.log.config.Identity)) {
		err = fmt.Errorf("%w: wrong checksum", errBadCompactionCheckpoint)
	}
	switch {
	case errors.Is(err, errNewerCompactionVersion):
		return &segment.CorruptError{File: ld.log.compactionCheckpointPath(), Cause: err}
	case err != nil:
		ld.log.logger().Warn(
			"what compaction has done is not known any more: deletions of everything but the last segment may be gone",
			"file", ld.log.compactionCheckpointPath(), "error", err)
		below := cluster.Offset(0)
		if len(bases) > 0 {
			below = bases[len(bases)-1]
		}
		return ld.log.updateCompactionCheckpoint(func(c *compactionCheckpoint) {
			*c = compactionCheckpoint{known: true, removedBelow: below, durableBelow: below}
		})
	}
	ld.log.mu.compaction = c
	return nil
}

// durableBelow is the exclusive end of the records known to be durable at Open.
func (ld *loader) durableBelow() cluster.Offset {
	return max(ld.log.config.RecoveryPoint, ld.log.mu.compaction.durableBelow)
}

// loadBasis reads the basis at Open. A compacted log without a usable file may have relied on every sealed segment.
func (ld *loader) loadBasis() error {
	data, err := disk.ReadFile(ld.log.config.FS, path.Join(ld.log.config.Dir, BasisName))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	missing := err != nil
	if missing && !ld.log.Compacted() {
		return nil
	}
	var b CompactionBasis
	_, err = fmt.Sscanf(string(data), basisFormat, &b.End, &b.Epoch)
	if err != nil || !bytes.Equal(data, b.encode(ld.log.config.Identity)) {
		b = ld.log.BasisAt(ld.log.ActiveBase())
		ld.log.basisAssumed = true
	}
	ld.log.basis.Store(&b)
	return ld.log.dropBasisIfEmpty() // completes an interrupted truncation
}
