package replicas

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// OtherCopies sorts a damaged leader's followers by what they can do for it.
type OtherCopies struct {
	InSync []cluster.BrokerID
	// CatchingUp have fetched the damaged offsets before the damage, and will heal the leader once they are in sync.
	CatchingUp []cluster.BrokerID
	// Silent are stopped or do not fetch, and may have the damaged offsets.
	Silent []cluster.BrokerID
	// Lacking end before the damage does. They can never get past it.
	Lacking []cluster.BrokerID
}

// sortOtherCopies sorts the followers of a partition whose damage ends at damageEnd. fetched returns a follower's last
// known log end offset.
func sortOtherCopies(
	p *image.Partition, damageEnd cluster.Offset,
	running func(cluster.BrokerID) bool, fetched func(cluster.BrokerID) (cluster.Offset, bool),
) (c OtherCopies) {
	for _, id := range p.Replicas {
		switch end, known := fetched(id); {
		case id == p.Leader:
		case slices.Contains(p.ISR, id) && running(id):
			c.InSync = append(c.InSync, id)
		case known && end < damageEnd:
			c.Lacking = append(c.Lacking, id)
		case known && running(id):
			c.CatchingUp = append(c.CatchingUp, id)
		default:
			c.Silent = append(c.Silent, id)
		}
	}
	return c
}

// describeOtherCopies fills in what a report says about the partition's other replicas and its moves.
func (m *Manager) describeOtherCopies(d *DamageReport, r *replica) {
	img := m.cfg.Watch.Image()
	d.Broker = m.self
	_, p, exists := img.Partition(r.TopicPartition())
	if !exists || len(p.Replicas) == 1 {
		return
	}
	if d.Follows = p.Leader != m.self; d.Follows {
		return
	}
	running := func(id cluster.BrokerID) bool {
		b, registered := img.Broker(id)
		return registered && b.Active()
	}
	d.Others = sortOtherCopies(p, d.Damage[len(d.Damage)-1].To, running, r.p.FollowerEndOffset)
	d.OnlyOriginal = isOnlyOriginal(p, m.self)
	d.Drained = img.Movement().IsDrained(m.self)
	d.Rebalancing = img.Movement().Rebalancing
}

// isOnlyOriginal reports whether a partition has other replicas, and a move is still adding all of them.
func isOnlyOriginal(p *image.Partition, self cluster.BrokerID) bool {
	return len(p.Adding) > 0 && len(p.Adding) == len(p.Replicas)-1 && !slices.Contains(p.Adding, self)
}
