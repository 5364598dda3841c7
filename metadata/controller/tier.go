package controller

import (
	"slices"

	"strandline/metadata/catalog"
	"strandline/metadata/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// checkTierIsOn refuses a topic that would become tiered while the tier is off.
func checkTierIsOn(whyOff string, l config.Layers, wasTiered bool) error {
	if whyOff == "" || wasTiered || !config.EffectiveTopic(l).Tiered {
		return nil
	}
	return request.Refuse(request.ErrInvalidConfig, "remote.storage.enable cannot be true: %s.", whyOff)
}

// switchTierOff returns the deletions of remote.log.delete.on.disable, if these overrides
// are the first to ask for them. Each log then starts at the first record that any
// replica has on disk. This is decided only here, so no later election can delete more.
func (c *Controller) switchTierOff(t *image.Topic, overrides map[string]string, localStarts map[request.Replica]cluster.Offset) ([]command.Record, error) {
	deletes := func(overrides map[string]string) bool {
		settings := config.EffectiveTopic(c.layers(overrides, t.TieredByDefault))
		return !settings.Tiered && settings.TierDeleteAllowed
	}
	if !deletes(overrides) || deletes(t.Configs) {
		return nil, nil
	}
	var deletions []command.Record
	for n, p := range t.Partitions {
		tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}
		remote, err := c.overlayOf(tp)
		if err != nil {
			return nil, err
		}
		if remote.summary.LiveCount == 0 {
			continue
		}
		start := remote.summary.RemoteEnd
		for _, id := range p.Replicas {
			local, reported := localStarts[request.Replica{Partition: tp, Broker: id}]
			if !reported || !slices.Contains(p.ISR, id) {
				return nil, request.Refuse(request.ErrInvalidConfig, "The tier cannot be switched off now: broker %d may have the only local copy "+
					"of records of %s-%d, and it is out of sync or did not answer. Finish any upgrade, wait until `strandline cluster status --check` "+
					"passes or remove that replica, and try again. To stop uploads meanwhile, set remote.log.copy.disable=true.", id, t.Name, n)
			}
			start = min(start, local)
		}
		deletions = append(deletions, command.SegmentChanged{
			Partition: tp, Event: catalog.LogStartEvent{LeaderEpoch: p.LeaderEpoch, Offset: start, BatchBase: start},
		})
	}
	return deletions, nil
}
