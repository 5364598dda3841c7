package image

import (
	"maps"

	"strandline/internal/cluster"
)

// ReplicaCounts counts a broker's replicas, including those that are being added or removed.
type ReplicaCounts struct {
	Replicas  int
	Internal  int // replicas of internal topics
	Preferred int // replicas that are their partition's preferred leader
}

// replicaTotals counts replicas by broker and by log directory. It is updated incrementally, so that placing a replica
// does not need a scan of all partitions. Zero counts are omitted, and so are partitions that are still being created.
type replicaTotals struct {
	brokers map[cluster.BrokerID]ReplicaCounts
	dirs    map[cluster.DirectoryID]int
}

// ReplicaCounts returns the replica counts of a broker, which need not be registered.
func (i *Image) ReplicaCounts(id cluster.BrokerID) ReplicaCounts { return i.totals.brokers[id] }

// ReplicasIn counts the replicas that are placed in a log directory.
func (i *Image) ReplicasIn(dir cluster.DirectoryID) int { return i.totals.dirs[dir] }

// add adds delta, which may be negative, to the counts of every broker and log directory that has a replica of p.
func (r *replicaTotals) add(t *Topic, p *Partition, delta int) {
	for at, id := range p.Replicas {
		held := r.brokers[id]
		held.Replicas += delta
		if cluster.IsInternalTopic(t.Name) {
			held.Internal += delta
		}
		if at == 0 {
			held.Preferred += delta
		}
		setCount(&r.brokers, id, held)
	}
	for _, dir := range p.Dirs {
		setCount(&r.dirs, dir, r.dirs[dir]+delta)
	}
}

func setCount[K, V comparable](m *map[K]V, key K, count V) {
	var zero V
	switch {
	case count != zero && *m == nil:
		*m = map[K]V{key: count}
	case count != zero:
		(*m)[key] = count
	default:
		delete(*m, key)
		if len(*m) == 0 {
			*m = nil
		}
	}
}

// withChanges returns the totals after the changes, and leaves r as it is.
func (r replicaTotals) withChanges(changes []TopicChange) replicaTotals {
	if len(changes) == 0 {
		return r
	}
	r = replicaTotals{maps.Clone(r.brokers), maps.Clone(r.dirs)}
	for _, c := range changes {
		if c.New == nil {
			for _, p := range c.Old.Partitions {
				r.add(c.Old, p, -1)
			}
			continue
		}
		for _, n := range c.Partitions {
			r.add(c.New, c.New.Partitions[n], 1)
			if c.Old != nil && int(n) < len(c.Old.Partitions) {
				r.add(c.Old, c.Old.Partitions[n], -1)
			}
		}
	}
	return r
}
