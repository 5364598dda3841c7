package controller

import (
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// checkWholeLogs returns nil if a partition can do without its objects, because every replica has a whole log.
func (c *Controller) checkWholeLogs(t *image.Topic, tp cluster.TopicPartition, logs request.WholeLogs) error {
	if !c.effectiveTopicConfig(t.Configs, t).KeepsWholeLogs {
		return request.Refuse(request.ErrInvalidRequest, "topic %s does not keep whole logs", t.Name)
	}
	p := t.Partitions[tp.Partition]
	if id, found := logs.Lacking(tp, p.Replicas, p.ISR); found {
		return request.Refuse(request.ErrInvalidRequest,
			"the replica of %s-%d on broker %d is out of sync, did not answer or has no whole log", t.Name, tp.Partition, id)
	}
	return nil
}

// replaceBackup empties a partition's tier and demands an import, in one command. Otherwise a leader could take the
// empty tier for a new one, and continue it with the records of another replica.
func (c *Controller) replaceBackup(r request.ReplaceBackup) error {
	t, _, ok := c.img.Partition(r.Partition)
	if !ok {
		return request.Refuse(request.ErrUnknownTopicID, "partition %s is not known", r.Partition)
	}
	remote, err := c.catalogWithPendingEdits(r.Partition)
	if err != nil || remote.summary.Importing() {
		return err
	}
	if err := c.checkWholeLogs(t, r.Partition, r.WholeLogs); err != nil {
		return err
	}
	reset, err := emptyTierEvent(r.LeaderEpoch, remote)
	if err != nil {
		return err
	}
	demand := catalog.ImportEvent{LeaderEpoch: r.LeaderEpoch, Base: reset.Base, End: catalog.ImportEndUnknown}
	_, err = c.proposeSegmentEvents(r.Partition, reset, demand)
	return err
}

// emptyTierEvent returns an event that discards all objects, also those below the floor. It keeps the log start offset.
func emptyTierEvent(epoch cluster.LeaderEpoch, remote *catalogOverlay) (catalog.ResetEvent, error) {
	base, err := remote.uploadBase()
	return catalog.ResetEvent{LeaderEpoch: epoch, Generation: remote.summary.Generation + 1, Base: base}, err
}
