package partition

import (
	"strandline/internal/cluster"
	"strandline/internal/hold"
)

var (
	holdDiverged = &hold.Hold{
		Code:   "replica-diverges-from-the-tier",
		Pauses: []hold.Work{hold.Eviction},
		Reason: "a replica has other records than the tier at the same offsets, as after an unclean election",
		Remedy: "this ends when the replica fetches from its leader; see `strandline cluster status`",
	}
	holdWholeLog = &hold.Hold{
		Code:   "log-may-need-an-import",
		Pauses: []hold.Work{hold.Eviction},
		Reason: "a replica was compacted locally, and would have to upload its whole log if it were elected",
		Remedy: "this ends when the leader's uploads have passed the compacted offsets",
	}
	holdDamaged = &hold.Hold{
		Code:   "segment-is-damaged",
		Pauses: []hold.Work{hold.Uploads},
		Reason: "a leader has a damaged segment that the store lacks",
		Remedy: "they go on once it is repaired; `strandline cluster status` names the offsets and the remedy",
	}
)

// TierHolds lists what in a tiered replica's own log pauses its uploads or its eviction. It reads no file.
func (v *tierView) TierHolds() (all []*hold.Hold) {
	if v.cfg.Remote == nil {
		return nil
	}
	if _, leading := v.Leading(); leading && len(v.Damage()) > 0 {
		all = append(all, holdDamaged)
	}
	if v.mayNeedFullUpload() && v.hasRemotePrefix() {
		all = append(all, holdWholeLog)
	}
	// The exact comparison may read a segment, so take its last result. The epochs in memory show if that is outdated.
	if v.diverged.Load() && v.epochsDiffer(RemoteState{}, v.listedEpochAt) {
		all = append(all, holdDiverged)
	}
	return all
}

// listedEpochAt is epochAtAllowingGaps without the gaps.
func (v *tierView) listedEpochAt(o cluster.Offset, _ cluster.LeaderEpoch) (cluster.LeaderEpoch, bool) {
	return v.log.EpochAt(o)
}
