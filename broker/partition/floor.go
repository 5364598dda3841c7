package partition

import "strandline/metadata/cluster"

// floor returns the offset below which only the tier is read. Local copies below it
// may hold values whose tombstones the tier has already removed.
func (p *Partition) floor() cluster.Offset {
	if p.cfg.Remote == nil {
		return 0
	}
	return p.cfg.Remote.Floor(p.cfg.TopicPartition)
}
