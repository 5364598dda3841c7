package recovery

import (
	"maps"
	"slices"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/tiering/backup"
)

// planOffsets takes each group's latest offsets, back to the generation whose snapshot last
// had the topic. None stays past its partition's end, because new records use those offsets again.
func (p *planner) planOffsets() {
	byID := map[backup.TopicID]*foundTopic{}
	for _, t := range p.topics {
		byID[backup.TopicID(t.ID)] = t
	}
	type position struct {
		group string
		tp    cluster.TopicPartition
	}
	taken, leftOut := map[position]bool{}, map[string]bool{}
	later := marks{}.with(p.img.Settled()) // of the clusters after b's
	for _, b := range p.backups {
		if b.Generation >= p.generation {
			continue
		}
		for _, offsets := range b.Offsets {
			for _, g := range offsets.Groups {
				deleted := later[image.GroupMark(g.ID)]
				for _, o := range g.Offsets {
					t, at := byID[o.Topic], position{g.ID, cluster.TopicPartition{Topic: cluster.TopicID(o.Topic), Partition: o.Partition}}
					if t == nil || t.deletedMs != 0 || o.Partition >= t.Partitions || taken[at] || t.backup != nil && t.backup.Generation > b.Generation {
						continue
					}
					if taken[at] = true; deleted {
						leftOut[g.ID] = true
						continue
					}
					end := p.partition(at.tp).end
					p.plan.OffsetsMs = max(p.plan.OffsetsMs, offsets.CreatedMs)
					p.offsets[g.ID] = append(p.offsets[g.ID], group.CommitPartition{
						Topic: t.Name, TopicID: t.ID, Partition: o.Partition, Offset: min(o.Offset, end), LeaderEpoch: cluster.NoLeaderEpoch, Metadata: o.Metadata,
					})
				}
			}
		}
		if b.Snapshot != nil {
			later = later.with(b.Snapshot.Settled)
		}
	}
	if p.plan.Groups = len(p.offsets); len(leftOut) > 0 {
		p.plan.LeftOut.Groups = slices.Sorted(maps.Keys(leftOut))
		p.warn("these groups were deleted since the loss, and their offsets do not return: %s", someOf(p.plan.LeftOut.Groups, ", "))
	}
}
