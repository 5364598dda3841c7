package mirror

import (
	"slices"

	"strandline/internal/cluster"
)

// Placement says where the replicas of a partition are. Dirs is parallel to Replicas, and may be shorter.
type Placement struct {
	Replicas, ISR []cluster.BrokerID
	Dirs          []cluster.DirectoryID
}

// InSyncReplicaWithoutRoom returns a member of the ISR whose log directory is among the low ones of its broker. A
// replica whose directory is not known yet may be in any of them.
func (p Placement) InSyncReplicaWithoutRoom(low map[cluster.BrokerID][]cluster.DirectoryID) (cluster.BrokerID, bool) {
	for i, broker := range p.Replicas {
		if len(low[broker]) == 0 || !slices.Contains(p.ISR, broker) {
			continue
		}
		if i >= len(p.Dirs) || p.Dirs[i].IsZero() || slices.Contains(low[broker], p.Dirs[i]) {
			return broker, true
		}
	}
	return cluster.NoBroker, false
}
