package partition

import (
	"errors"
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// A replica of a tiered, compacted topic has a whole log or a tail (P15).
//
// The log and the tier are compacted independently. Either may hold a value whose tombstone the other has removed. So
// the compacted offsets are read from one of them alone: from a whole log, or else from the tier.

// HasWholeLog reports whether this replica serves every offset from its disk, and compacts it there.
func (v *tierView) HasWholeLog() bool {
	return v.keepsHead() && !v.hasUploadedHole() && !v.needsTierForDamage()
}

// keepsHead reports whether the topic keeps whole logs, and this log begins at the log start.
func (v *tierView) keepsHead() bool {
	return v.settings.Load().KeepsWholeLogs && v.log.LocalStartOffset() <= v.catalogLogStartOffset()
}

// hasUploadedHole reports whether the log has lost a segment whose records the tier has.
func (v *tierView) hasUploadedHole() bool {
	return slices.ContainsFunc(v.log.raw().Holes(), func(hole locallog.MissingRange) bool {
		return hole.To > v.catalogLogStartOffset() && hole.From < v.remoteEnd()
	})
}

// needsTierForDamage reports whether the tier has the only other copy of a damaged segment. While another replica is in
// sync, the log is healed from there instead, and stays whole.
func (v *tierView) needsTierForDamage() bool {
	if r := v.role.Load(); !r.leading || len(r.ISR) > 1 {
		return false
	}
	return slices.ContainsFunc(v.log.raw().Damage(), func(d Damage) bool {
		return d.SegmentNext > v.catalogLogStartOffset() && d.SegmentNext <= v.remoteEnd()
	})
}

// ShouldRegrow reports whether this replica has a tail, although its topic keeps whole logs (P14).
func (v *tierView) ShouldRegrow() bool {
	return v.settings.Load().KeepsWholeLogs && !v.attached() && !v.HasWholeLog()
}

var (
	errTierEndsBeforeTail = errors.New("the store does not have the records just before its first segment yet")
	errTailIsIncomplete   = errors.New("its first segments are incomplete, and the store may still lack them")
)

// CheckRegrowth returns nil if the tier's records can be put in front of this tail.
func (v *tierView) CheckRegrowth() error {
	switch local := v.log.LocalStartOffset(); {
	case local > v.remoteEnd():
		return errTierEndsBeforeTail
	case local < v.incompleteEnd():
		return errTailIsIncomplete
	}
	return v.CheckWritable() // the catalog may be stale
}

// incompleteEnd returns the offset below which a tail may lack records that the tier has: removed tombstones, lost
// segments and damaged ones. A head from the tier could bring back the values that those records delete.
func (v *tierView) incompleteEnd() cluster.Offset {
	end := max(v.log.CompactedTombstonesBelow(), v.storedDamageEnd())
	for _, hole := range v.log.raw().Holes() {
		if hole.From < v.remoteEnd() {
			end = max(end, hole.To)
		}
	}
	return end
}

// CanReplaceTier reports whether this replica has all that the tier has, without known damage.
func (v *tierView) CanReplaceTier() bool {
	return v.HasWholeLog() && v.checkOnline() == nil && v.log.EndOffset() >= v.remoteEnd() && len(v.Damage()) == 0
}

// backupIsDamaged reports whether the head of this log may be the only copy of some keys.
func (v *tierView) backupIsDamaged() bool {
	return v.keepsHead() && v.cfg.Remote != nil && v.cfg.Remote.Damage(v.cfg.TopicPartition) != nil
}

// followersCopyFromStart reports whether the followers of this partition can copy their leader's log from its start (P10).
// They cannot if the leader is likely to have only a tail.
func (v *tierView) followersCopyFromStart() bool {
	return !v.hasRemotePrefix() || v.settings.Load().KeepsWholeLogs
}
