package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// checkTieringAvailable returns an error if a topic would enable tiering while tiered storage is unavailable.
func checkTieringAvailable(unavailableReason string, l config.Layers, wasTiered bool) error {
	if unavailableReason == "" || wasTiered || !config.EffectiveTopic(l).Tiered {
		return nil
	}
	return request.Refuse(request.ErrInvalidConfig, "remote.storage.enable cannot be true: %s.", unavailableReason)
}

// tieringChangeRecords returns the catalog records to propose before a config change that enables or disables a topic's
// tiering.
func (c *Controller) tieringChangeRecords(
	t *image.Topic, overrides map[string]string, a request.AlterConfig,
) ([]command.Record, error) {
	was, now := c.effectiveTopicConfig(t.Configs, t), c.effectiveTopicConfig(overrides, t)
	imports := !was.Tiered && now.Tiered && (was.CleanupPolicy.Compact() || now.CleanupPolicy.Compact())
	if imports || now.TierCompacted {
		if err := checkMayCompactInTier(t.Name, t.Internal); err != nil {
			return nil, err
		}
	}
	deletes := func(s config.Topic) bool { return !s.Tiered && s.TierDeleteAllowed }
	if !imports && (!deletes(now) || deletes(was)) {
		return nil, nil
	}
	var records []command.Record
	for n := range t.Partitions {
		tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}
		remote, err := c.catalogWithPendingEdits(tp)
		if err != nil {
			return nil, err
		}
		var ev catalog.Event
		switch {
		case imports:
			ev, err = requireImportEvent(t, tp, remote, a.LocalStarts)
		case remote.summary.Readable().LiveCount > 0 && c.checkWholeLogs(t, tp, a.WholeLogs) == nil:
			ev, err = emptyTierEvent(t.Partitions[n].LeaderEpoch, remote)
		default:
			ev, err = disableTieringEvent(t, tp, remote, a.LocalStarts)
		}
		if err != nil {
			return nil, err
		}
		if ev != nil {
			records = append(records, command.SegmentChanged{Partition: tp, Event: ev})
		}
	}
	return records, nil
}

func (c *Controller) effectiveTopicConfig(overrides map[string]string, t *image.Topic) config.Topic {
	return config.EffectiveTopic(c.configLayers(overrides, t.TieredByDefault))
}

// localLogStartOffsets holds the first offset that each replica has on disk.
type localLogStartOffsets map[request.Replica]cluster.Offset

// startOffsetIfInSync returns a replica's local log start offset, and whether the replica is in the ISR and reported an
// offset.
func (s localLogStartOffsets) startOffsetIfInSync(
	tp cluster.TopicPartition, p *image.Partition, id cluster.BrokerID,
) (cluster.Offset, bool) {
	start, reported := s[request.Replica{Partition: tp, Broker: id}]
	return start, reported && slices.Contains(p.ISR, id)
}

// disableTieringEvent returns the event that deletes remote data for remote.log.delete.on.disable, or nil. The event
// moves the log start to the lowest offset that any replica has on disk, but at least to Summary.Floor. The controller
// chooses that offset now, so that a later leader cannot delete more. If an import is running, the event only cancels
// the import.
func disableTieringEvent(
	t *image.Topic, tp cluster.TopicPartition, remote *catalogOverlay, starts localLogStartOffsets,
) (catalog.Event, error) {
	p, sum := t.Partitions[tp.Partition], remote.summary
	if sum.Importing() {
		return importEvent(p, remote, 0)
	}
	if sum.LiveCount == 0 {
		return nil, nil
	}
	start := sum.RemoteEnd
	for _, id := range p.Replicas {
		local, known := starts.startOffsetIfInSync(tp, p, id)
		if !known {
			return nil, request.Refuse(request.ErrInvalidConfig,
				"The tier cannot be switched off now: broker %d may have the only local copy "+
					"of records of %s-%d, and it is out of sync or did not answer. Finish any upgrade, wait until `strandline cluster status --check` "+
					"passes or remove that replica, and try again. To stop uploads meanwhile, set remote.log.copy.disable=true.",
				id, t.Name, tp.Partition)
		}
		start = min(start, local)
	}
	start = max(start, sum.Floor)
	return catalog.LogStartEvent{LeaderEpoch: p.LeaderEpoch, Offset: start, BatchBase: start}, nil
}

// requireImportEvent returns the event that makes a partition's leader upload its compacted log. This discards
// the remote segments from an earlier period of tiering, so it is allowed only if no replica still needs them.
func requireImportEvent(
	t *image.Topic, tp cluster.TopicPartition, remote *catalogOverlay, starts localLogStartOffsets,
) (catalog.Event, error) {
	p, sum := t.Partitions[tp.Partition], remote.summary.Readable()
	for _, id := range p.Replicas {
		// A replica whose start is unknown counts as one that needs the remote segments. They may be the only copy.
		if local, known := starts.startOffsetIfInSync(tp, p, id); sum.LiveCount > 0 && (!known || local > sum.LogStart) {
			return nil, request.Refuse(request.ErrInvalidConfig,
				"The tier cannot be switched on now: broker %d may still need records "+
					"of %s-%d from the time when the topic was last tiered. It is copying them, is out of sync or did not answer. "+
					"Wait until `strandline cluster status --check` passes or remove that replica, and try again.", id,
				t.Name, tp.Partition)
		}
	}
	return importEvent(p, remote, catalog.ImportEndUnknown)
}

// importEvent returns an event that empties the tier and keeps the log start offset.
func importEvent(p *image.Partition, remote *catalogOverlay, end cluster.Offset) (catalog.Event, error) {
	base, err := remote.uploadBase()
	return catalog.ImportEvent{LeaderEpoch: p.LeaderEpoch, Base: base, End: end}, err
}

// uploadBase returns the offset at which uploads resume once the tier is empty.
func (o *catalogOverlay) uploadBase() (cluster.Offset, error) {
	base := min(o.summary.LogStart, o.summary.RemoteEnd)
	first, found, err := o.reader.LiveAtOrBefore(base)
	if found {
		base = first.Base // the log start offset may lie inside a batch
	}
	return base, err
}
