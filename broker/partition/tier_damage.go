package partition

import (
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// Damage returns the known damage that needs another replica's copy or a trim, in offset order. It leaves out damage
// that the tier makes up for. It does no I/O.
func (v *tierView) Damage() []Damage {
	return slices.DeleteFunc(v.log.raw().Damage(), func(d Damage) bool {
		return v.TrimPoint(d) <= v.log.StartOffset() || d.SegmentNext <= v.storedCopyEnd()
	})
}

// checkUndamaged returns the error of the first Damage that reaches past an offset.
func (v *tierView) checkUndamaged(from cluster.Offset) error {
	for _, d := range v.Damage() {
		if d.To > max(from, v.log.StartOffset()) {
			return v.damageError(d)
		}
	}
	return nil
}

// DamageCosts compares the two ways to give up damaged offsets that have no other copy. It counts offsets.
type DamageCosts struct {
	// Trim is what a trim past all the damage deletes, and TrimInTier the part of it that is in the tier.
	Trim, TrimInTier int64
	// Salvage is what `segment salvage` gives up in the damaged segments, whose .log files are in Files.
	Salvage int64
	Files   []string
	// Compacted is true if the damage may hide tombstones or newer values of other records.
	Compacted bool
	// HasTxns is true if the damage may hide a transaction's marker, which rules a salvage out.
	HasTxns bool
	// BackedUp is true if the tier has all the damaged segments of a whole log. It serves them once no other replica is
	// in sync.
	BackedUp bool
}

// CostsOf takes a result of Damage that is not empty. It does no I/O.
func (v *tierView) CostsOf(damage []Damage) DamageCosts {
	log := v.log.raw()
	start, trimPoint := v.log.StartOffset(), v.TrimPoint(damage[len(damage)-1])
	c := DamageCosts{
		Trim:       int64(trimPoint - start),
		TrimInTier: int64(max(min(v.remoteEnd(), trimPoint)-start, 0)),
		Compacted:  v.settings.Load().CleanupPolicy.Compact() || log.Compacted(),
		HasTxns:    log.SawTxns(),
		BackedUp:   v.HasWholeLog() && damage[len(damage)-1].SegmentNext <= v.remoteEnd() && !v.backupIsDamaged(),
	}
	for _, d := range damage {
		c.HasTxns = c.HasTxns || d.SegmentHasTxns
		c.Salvage += int64(max(d.To-max(d.From, start), 0))
		if file := log.SegmentFile(d.SegmentBase); !slices.Contains(c.Files, file) {
			c.Files = append(c.Files, file)
		}
	}
	return c
}

// logMissingOffsets logs the range of offsets below the first local segment that the remote tier does not have either.
func (v *tierView) logMissingOffsets() {
	if v.CheckWritable() != nil {
		return // the catalog may be stale
	}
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
