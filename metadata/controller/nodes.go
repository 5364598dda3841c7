package controller

import (
	"maps"
	"reflect"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// registerNode registers a member of the metadata quorum. The first registration raises the metadata format level to
// image.ClusterLevel. No broker's support for that level is checked, because at level 1 this node is the only broker.
func (c *Controller) registerNode(n request.Node) error {
	n.Roles = slices.Clone(n.Roles)
	record := command.NodeRegistered{Node: n}
	if n.ID < 0 || command.Size(record) > maxConfigValueBytes {
		return request.Refuse(request.ErrInvalidRequest, "a node's registration needs a node id and at most %d bytes",
			maxConfigValueBytes)
	}
	if level := max(c.img.Level(), image.ClusterLevel); n.MaxLevel != 0 && n.MaxLevel < level {
		return request.Refuse(request.ErrUnsupportedFeatureLevel,
			"node %d supports level %d of %s, the cluster needs level %d: upgrade the node to %s or later",
			n.ID, n.MaxLevel, image.VersionFeature, level, command.ReleaseOf(level))
	}
	if old, ok := c.img.Node(n.ID); ok && reflect.DeepEqual(old, n) {
		return nil
	}
	if c.img.IsFormerBroker(n.ID) && slices.Contains(n.Roles, config.RoleBroker) {
		return c.restoreBrokerRole(record)
	}
	if c.img.Clustered() {
		return c.propose([]command.Record{record})
	}
	raise := command.FeatureSet{Name: image.VersionFeature, Level: max(c.img.Level(), image.ClusterLevel)}
	if err := c.appendCommand(c.sequence+1, []command.Record{raise, record}); err != nil {
		return err
	}
	c.log.Info("metadata level raised for a cluster of several nodes", image.VersionFeature, raise.Level)
	c.dirty = true
	c.reconcilePartitions()
	return nil
}

// restoreBrokerRole registers a former broker that has that role again, and cancels its drain. Otherwise the drain
// would now take its vote too.
func (c *Controller) restoreBrokerRole(record command.NodeRegistered) error {
	m, id := c.img.Movement(), record.Node.ID
	if m.IsDrained(id) {
		m.Drained = without(m.Drained, []cluster.BrokerID{id})
		c.mover.discardPlan(nil)
		c.log.Info("drain cancelled, because the node has the broker role again", "broker", id)
	}
	return c.proposeMovementState(m, []command.Record{record})
}

// metadataLevelForRecords returns the metadata level at which to encode the records: the level that they set, or else
// the current one.
func (c *Controller) metadataLevelForRecords(records []command.Record) cluster.FeatureLevel {
	level := c.img.Level()
	for _, r := range records {
		if f, ok := r.(command.FeatureSet); ok && f.Name == image.VersionFeature {
			level = max(level, f.Level)
		}
	}
	return level
}

// registrationRecord returns the record that registers a newly started broker process. At metadata format level 1, the
// record stays readable by releases that support only that level.
func (c *Controller) registrationRecord(r request.RegisterBroker, uncleanShutdown bool) command.Record {
	record := command.BrokerRegistered{
		ID:          r.Broker,
		Incarnation: r.Incarnation,
		Listeners:   slices.Clone(r.Listeners),
		Rack:        r.Rack,
		LogDirs:     slices.Clone(r.LogDirs),
		Features:    maps.Clone(r.Features),
		Unclean:     uncleanShutdown,
	}
	if c.img.Clustered() {
		record.Defaults = maps.Clone(r.Defaults)
	} else if c.img.Level() == 1 && record.Features[image.VersionFeature].Max > 1 {
		record.Features[image.VersionFeature] = request.FeatureRange{Min: 1, Max: 1}
	}
	return record
}
