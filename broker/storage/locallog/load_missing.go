package locallog

import (
	"errors"
	"fmt"
	"os"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

func (ld *loader) recordMissingRange(end, next cluster.Offset) {
	if end < next {
		ld.log.missing = append(ld.log.missing, MissingRange{end, next})
	}
}

// coversWideGap reports whether a segment is the empty one that rollFor leaves in an offset gap that ends at next. Such
// a gap may be shorter than 2^31, because the batch after it must fit a segment too.
func coversWideGap(s *segment.Segment, next cluster.Offset) bool {
	return s.Bytes() == 0 && next-s.Base() > 1<<30
}

var errBelowRecoveryPoint = errors.New("the log ends below its recovery point")

// checkEndReachesRecoveryPoint refuses a log that ends below its recovery point: durable batches are lost,
// and new records would reuse their offsets. The loss is accepted if the batches are
// below the log start offset or in the remote tier.
func (ld *loader) checkEndReachesRecoveryPoint(start, end cluster.Offset) error {
	point := ld.log.config.RecoveryPoint
	if max(start, end, ld.log.config.RemoteEnd) >= point {
		return nil
	}
	if ld.log.config.Replicated {
		ld.recordMissingRange(end, point)
		return nil
	}
	return &segment.CorruptError{
		File: ld.log.config.Dir, Position: 0,
		Cause: fmt.Errorf(
			"%w: offsets %d to %d were durable and are missing (restore the folder; or, to go on without them, stop the broker, take the partition out of recovery-point-offset-checkpoint by deleting its line, and lower the count in line 2 by one)",
			errBelowRecoveryPoint,
			end,
			point-1,
		),
	}
}

// checkInventory reads the inventory and compares it with the loaded segments.
func (ld *loader) checkInventory() error {
	data, err := disk.ReadFile(ld.log.config.FS, ld.log.inventoryPath())
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	listed, err := parseInventory(data, ld.log.config.Identity)
	if err != nil { // a power loss can tear the file, because listSegments does not sync it
		ld.log.logger().Info("the inventory of segments is unreadable and starts again", "error", err)
		return ld.log.removeInventory()
	}
	ld.log.inventory.listed = listed
	present := filesOf(ld.log.segments.Load().list)
	neededFrom := max(ld.log.config.LogStart, ld.log.config.RemoteEnd)
	activeBase := ld.log.ActiveBase()
	for _, f := range listed.sorted() {
		// A missing file leaves a hole only if it lay before the active segment. Its records are lost only if they are
		// neither deleted nor uploaded.
		if present[f] || f.base >= activeBase {
			continue
		}
		gone := MissingRange{f.base, listed[f]}
		ld.absent = append(ld.absent, gone)
		if gone.To > neededFrom {
			ld.log.lostSegments = append(ld.log.lostSegments, gone)
		}
	}
	// New records will take the offsets of a lost end. Other lost segments stay listed for the next Open.
	return ld.log.unlist(func(f segmentFile, _ cluster.Offset) bool { return f.base >= activeBase })
}
