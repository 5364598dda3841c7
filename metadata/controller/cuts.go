package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// cutsLog reports whether a finished draft elects a leader that is not known to have every committed record.
func (d *partitionDraft) cutsLog() bool {
	// While a partition has a leader, a replica can join the ISR and take over in one change.
	elected := d.Leader != cluster.NoBroker && (d.old.Leader == cluster.NoBroker || d.uncleanly)
	complete := slices.Contains(d.old.ISR, d.Leader) || slices.Contains(d.old.ELR, d.Leader)
	return elected && !complete
}

// trackCut adds the cut of a finished draft to the set, if it has one.
func (c *changeSet) trackCut(d *partitionDraft) {
	if d.cutsLog() {
		c.addCut(d)
	}
}

// addCut adds a cut at the leader epoch of a finished draft to the set.
func (c *changeSet) addCut(d *partitionDraft) {
	if d.topic.AttachMode().ReadOnly() || !c.c.img.RecordsCuts() { // read-only replicas keep no records
		return
	}
	if c.cuts == nil {
		c.cuts = map[cluster.TopicPartition]cluster.Cuts{}
	}
	tp := cluster.TopicPartition{Topic: d.topic.ID, Partition: d.number}
	c.cuts[tp] = c.c.img.Cuts(tp).WithElection(d.LeaderEpoch)
}

func (c *Controller) noteCuts(r request.NoteCuts) error {
	changed := map[cluster.TopicPartition]cluster.Cuts{}
	for _, found := range r.Cuts {
		_, p, ok := c.img.Partition(found.Partition)
		if !ok || p.LeaderEpoch != found.LeaderEpoch {
			continue
		}
		old, ok := changed[found.Partition]
		if !ok {
			old = c.img.Cuts(found.Partition)
		}
		if cuts := old.WithOffset(found.Cut); !slices.Equal(cuts, old) {
			changed[found.Partition] = cuts
		}
	}
	return c.propose(image.CutsRecords(changed))
}
