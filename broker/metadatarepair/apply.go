package metadatarepair

import (
	"context"
	"iter"
	"maps"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// counterJumpFactorMax bounds how far a log can raise a counter, in multiples of that counter's gap. A higher value is
// a damaged batch header, or a producer id that a client made up.
const counterJumpFactorMax = 1000

func (r *Repairer) submit(ctx context.Context, req request.Request) error {
	_, err := r.cfg.Metadata.Submit(ctx, req)
	return err
}

func (r *Repairer) restoreTopics(ctx context.Context, p *repairPlan) error {
	img := r.cfg.Metadata.Image()
	req := request.RestoreTopics{Broker: r.self(), Defaults: map[cluster.BrokerID]map[string]string{}}
	for old := range img.Topics() {
		if t := p.topics[old.Name]; t == nil || t.ID.TopicID != old.ID {
			req.Delete = append(req.Delete, old.ID)
			r.cfg.Logger.Info("deleting a topic that was deleted after the metadata was saved",
				"topic", old.Name, "topic_id", old.ID)
		}
	}
	for _, t := range p.topics {
		req.Topics = append(req.Topics, request.RestoredTopic{
			ID:              t.ID.TopicID,
			Name:            t.Name,
			Partitions:      t.Partitions,
			Configs:         t.Configs,
			TieredByDefault: t.TieredByDefault,
		})
		if t.guessed && !cluster.IsInternalTopic(t.Name) {
			r.cfg.Logger.Warn("restoring a topic whose configs are lost; its retention is unlimited",
				"topic", t.Name, "remedy", "set its configs with strandline topic alter")
		} else if _, known := img.TopicByID(t.ID.TopicID); !known {
			r.cfg.Logger.Info("restoring a topic", "topic", t.Name, "partitions", t.Partitions)
		}
	}
	if r.checkpointIsNewer() {
		for id, saved := range r.saved.Defaults {
			configs := map[string]string{}
			maps.Copy(configs, img.BrokerConfig(id))
			maps.DeleteFunc(configs, isLogConfigKey)
			maps.Copy(configs, saved)
			req.Defaults[id] = configs
		}
	}
	return r.submit(ctx, req)
}

// raiseCountersRequest returns leader epochs and a producer id above all that were in use.
func (r *Repairer) raiseCountersRequest(p *repairPlan) request.RaiseCounters {
	epochs := map[cluster.TopicPartition]cluster.LeaderEpoch{}
	for _, t := range p.topics {
		for n := range t.Partitions {
			epochs[cluster.TopicPartition{Topic: t.ID.TopicID, Partition: n}] = t.LeaderEpoch + cluster.LeaderEpochGap
		}
	}
	return request.RaiseCounters{
		LeaderEpochs:   epochs,
		NextProducerID: max(r.cfg.Metadata.Image().NextProducerID(), r.saved.NextProducerID) + cluster.ProducerIDGap,
	}
}

// RaiseCounters raises the metadata's leader epochs and next producer id above the values found in the open logs.
// This protects against outdated metadata that no other check detected. A reused producer id would make the broker
// drop new records as duplicates.
func (r *Repairer) RaiseCounters(ctx context.Context, logs iter.Seq[*partition.Partition]) error {
	img := r.cfg.Metadata.Image()
	if img.Clustered() {
		return nil // a cluster's metadata is never repaired from one node's logs (R2)
	}
	req := request.RaiseCounters{LeaderEpochs: map[cluster.TopicPartition]cluster.LeaderEpoch{}}
	for p := range logs {
		producerLimit := img.NextProducerID() + counterJumpFactorMax*cluster.ProducerIDGap
		epoch, producer := p.HighestEpochAndProducerID(producerLimit)
		if producer >= img.NextProducerID() {
			req.NextProducerID = max(req.NextProducerID, producer+cluster.ProducerIDGap)
		}
		if _, state, ok := img.Partition(p.TopicPartition()); ok && epoch > state.LeaderEpoch &&
			epoch-state.LeaderEpoch < counterJumpFactorMax*cluster.LeaderEpochGap {
			req.LeaderEpochs[p.TopicPartition()] = epoch + cluster.LeaderEpochGap
		}
	}
	if len(req.LeaderEpochs) == 0 && req.NextProducerID == 0 {
		return nil
	}
	r.cfg.Logger.Info("raising leader epochs and producer ids above those in the logs",
		"partitions", len(req.LeaderEpochs))
	return r.submit(ctx, req)
}
