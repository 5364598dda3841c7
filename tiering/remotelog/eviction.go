package remotelog

import (
	"strandline/internal/cluster"
	"strandline/internal/hold"
)

var (
	holdBadObject = &hold.Hold{
		Code:   hold.AwaitsRepair,
		Pauses: []hold.Work{hold.Eviction},
		Reason: "an object in the store is damaged or missing, and the local segments may be its only copy",
		Remedy: "this ends with the object's repair; `strandline tier status` names it",
	}
	holdUnconfirmed = &hold.Hold{
		Code:   hold.ObjectUnconfirmed,
		Pauses: []hold.Work{hold.Eviction},
		Reason: "the broker cannot find an uploaded segment in its store",
		Remedy: "check the store and the broker's remote.store settings; the broker keeps looking",
	}
	holdImport = &hold.Hold{
		Code:   "import-is-running",
		Pauses: []hold.Work{hold.Eviction},
		Reason: "a log that was compacted locally is being uploaded",
		Remedy: "this ends when the store has the whole log",
	}
)

// EvictionHold returns why a replica whose local log begins at from must keep uploaded segments (I4), or nil. It does
// not ask the store.
func (l *Log) EvictionHold(tp cluster.TopicPartition, from cluster.Offset) *hold.Hold {
	sum, _ := l.cfg.Catalog.Summary(tp)
	if sum.Importing() {
		return holdImport
	}
	from = max(from, sum.LogStart)
	if from >= sum.RemoteEnd {
		return nil
	}
	for _, s := range l.bad.damaged(tp) {
		if s.Repairable() && s.End > from {
			return holdBadObject
		}
	}
	l.reach.mu.Lock()
	defer l.reach.mu.Unlock()
	if r := l.reach.partitions[tp]; r != nil && r.failures > 0 && r.end < sum.RemoteEnd {
		return holdUnconfirmed
	}
	return nil
}
