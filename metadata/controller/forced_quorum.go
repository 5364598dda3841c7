package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/metadata/request"
)

// completeForcedQuorum makes the metadata safe for use after `strandline cluster force-quorum`, which may have lost its
// latest changes. It does nothing at other times.
//
// The restore comes first, so a broker that sees a new leader epoch also knows that it must compare with the store. The
// pending mark goes last, so the next controller repeats all steps after a crash. Each step may be repeated.
func (c *Controller) completeForcedQuorum() {
	if !c.img.ForceIsPending() || c.img.ControllerEpoch() != c.epoch {
		return
	}
	// The ids are skipped even without the registry's topic, which the lost changes may have created.
	err := c.beginRestore(request.MarkRestore{
		Number:        c.img.RestoreNumber() + 1,
		Stage:         request.RestoreNoticed,
		SkipSchemaIDs: cluster.SchemaIDGap,
	})
	var givenUp []cluster.BrokerID
	if err == nil {
		givenUp = c.fenceGivenUpBrokers()
		err = c.doubtAllPartitions(givenUp)
	}
	if err == nil {
		err = c.propose(c.img.ForceCompletedRecords())
	}
	if err != nil {
		// The command has checked the level, so this is a bug. Any election could now use a leader epoch twice.
		c.log.Error("the forced quorum cannot be completed, so this controller decides nothing", "err", err)
		c.epoch = 0
		return
	}
	c.dirty = true
	c.log.Warn("the quorum was forced; later metadata is lost, and retention and compaction of all topics are paused",
		"given_up_brokers", givenUp, "remedy", "go on with the steps that `strandline cluster force-quorum` has printed",
		event.Key, event.ForcedQuorum)
}

func (c *Controller) fenceGivenUpBrokers() (ids []cluster.BrokerID) {
	for _, b := range c.img.Brokers() {
		if c.img.IsGivenUp(b) {
			c.fence(b)
			ids = append(ids, b.ID)
		}
	}
	return ids
}

// doubtAllPartitions moves every partition beyond the leader epochs that the lost changes may have used. That is a cut,
// because a leader which only those changes elected may have committed further records.
func (c *Controller) doubtAllPartitions(givenUp []cluster.BrokerID) error {
	set := c.newChangeSet()
	for t := range c.img.Topics() {
		for n := range t.Partitions {
			d := set.newDraft(t, int32(n))
			d.doubtReplicas(givenUp)
			d.LeaderEpoch += cluster.LeaderEpochGap
			d.forced = true
			set.add(d)
			set.addCut(d)
		}
	}
	return set.propose()
}

// doubtReplicas takes the replicas that may lack committed records out of the ISR, and keeps them out of the ELR.
//
// A leader acts only on changes of its ISR that its own metadata has, and no remaining node has later metadata. So the
// ISR is right if the leader remains. A given-up leader may have shrunk it, and electing a member could then truncate
// another remaining replica. That partition waits for a comparison of the logs.
func (d *partitionDraft) doubtReplicas(givenUp []cluster.BrokerID) {
	switch {
	case slices.Contains(givenUp, d.Leader):
		d.doubted = d.Replicas
	case d.Leader != cluster.NoBroker:
		d.doubted = givenUp // if such a node returns, it sets these logs aside
	}
	d.ISR = without(d.ISR, d.doubted)
}
