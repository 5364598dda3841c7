package group

import (
	"time"

	"strandline/internal/cluster"
)

// SavePoint dates an offset that a recovery has taken from the object store.
type SavePoint struct {
	// AtMs is when the offset was saved.
	AtMs int64
	// NextEpoch is that of the saved commit, as in CommittedOffset.
	NextEpoch cluster.LeaderEpoch
	// AboveCut says that the recovery cuts the partition below the saved offset. A plan asks before that cut is recorded.
	AboveCut bool
}

// YieldsTo reports whether a recovery may raise o to a saved offset. cuts are those of the partition. A commit or a
// reset after the save stays, because the group may need the records from there on.
func (o CommittedOffset) YieldsTo(saved cluster.Offset, at SavePoint, cuts cluster.Cuts) bool {
	switch served, _ := o.AfterCuts(cuts, false); {
	case at.AboveCut: // o ends up below saved, and what lay above the cut referred to other records
	case served.Offset >= saved:
		return false
	case o.Offset >= saved:
		return true // the group has got that far, and only a cut has lowered its offset
	}
	// Neither test is enough: a clock may be behind after a restore, and restored disks use leader epochs again.
	laterEpoch := at.NextEpoch != 0 && o.NextEpoch > at.NextEpoch
	return !laterEpoch && !o.CommitTime.After(time.UnixMilli(at.AtMs))
}
