package replicas

import (
	"iter"
	"sync/atomic"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// replica is one hosted replica.
type replica struct {
	folder
	p    *partition.Partition // nil: could not be opened
	err  error                // why not
	home *atomic.Pointer[dir] // folder.dir, for p, which outlives a move
	keep *disk.RWMutex        // held over writing a log start; a move holds it alone
	role *roleState           // set with p
}

func (m *Manager) lookup(tp cluster.TopicPartition) *replica {
	v, ok := m.hosted.Load(tp)
	if !ok {
		return nil
	}
	return v.(*replica)
}

// replicas iterates over everything hosted.
func (m *Manager) replicas() iter.Seq2[cluster.TopicPartition, *replica] {
	return func(yield func(cluster.TopicPartition, *replica) bool) {
		m.hosted.Range(func(k, v any) bool { return yield(k.(cluster.TopicPartition), v.(*replica)) })
	}
}

func (m *Manager) replicasIn(d *dir) (here []*replica) {
	for _, r := range m.replicas() {
		if r.dir == d && r.p != nil {
			here = append(here, r)
		}
	}
	return here
}
