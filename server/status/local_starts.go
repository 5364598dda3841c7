package status

import (
	"context"
	"slices"
	"sync"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// localLogStartOffsetsCall asks a broker for its local log start offsets. Tiering cannot be disabled while a replica
// runs a release without this RPC, because such a leader would delete records once tiering is off.
var localLogStartOffsetsCall = brokerCall[map[int32]cluster.Offset]{
	"tier.local_starts", (*Reporter).localLogStartOffsets,
}

// localLogStartOffsets returns the local log start offsets of a topic's replicas on this broker.
func (r *Reporter) localLogStartOffsets(topic cluster.TopicID) map[int32]cluster.Offset {
	starts := map[int32]cluster.Offset{}
	for p := range r.Replicas.All() {
		if tp := p.TopicPartition(); tp.Topic == topic {
			if s := p.Status(); s.Offline == nil {
				starts[tp.Partition] = s.LocalLogStartOffset
			}
		}
	}
	return starts
}

// WithLocalLogStartOffsets adds the replicas' local log start offsets, and their whole logs, to a request that may
// disable a topic's tiering, or enable it again while earlier remote segments remain.
func (r *Reporter) WithLocalLogStartOffsets(ctx context.Context, req request.Request) request.Request {
	alter, ok := req.(request.AlterConfigs)
	if !ok {
		return req
	}
	img := r.Meta.Image()
	alter.Resources = slices.Clone(alter.Resources)
	var asking sync.WaitGroup
	for i, a := range alter.Resources {
		t, exists := img.Topic(a.Name)
		if a.Kind != request.TopicResource || !exists {
			continue
		}
		changes := func(key string) bool {
			return slices.ContainsFunc(a.Ops, func(op request.ConfigOp) bool { return op.Key == key })
		}
		changesTiering := changes(image.RemoteStorageEnableKey)
		mayDisable := changes("remote.log.delete.on.disable") || (t.Tiered && changesTiering)
		mayEnable := !t.Tiered && (a.Replace || changesTiering)
		if mayDisable || (mayEnable && r.hasRemoteSegments(t)) {
			asking.Go(func() { alter.Resources[i].LocalStarts = r.gatherLocalLogStartOffsets(ctx, img, t) })
		}
		if mayDisable && r.TopicConfig(t).KeepsWholeLogs {
			asking.Go(func() { alter.Resources[i].WholeLogs = r.WholeLogs(ctx, t.ID) })
		}
	}
	asking.Wait()
	return alter
}

// hasRemoteSegments reports whether any partition of a topic has live remote segments.
func (r *Reporter) hasRemoteSegments(t *image.Topic) bool {
	for i := range t.Partitions {
		if sum, _ := r.Meta.Catalog().Summary(cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}); sum.LiveCount > 0 {
			return true
		}
	}
	return false
}

// gatherLocalLogStartOffsets asks the brokers for the local log start offsets of t's replicas. It omits replicas that
// were not in sync beforehand, because an empty log would seem to hold every record.
func (r *Reporter) gatherLocalLogStartOffsets(
	ctx context.Context, img *image.Image, t *image.Topic,
) map[request.Replica]cluster.Offset {
	answers, _ := localLogStartOffsetsCall.gather(ctx, r, Query{img: img, topic: t})
	starts := map[request.Replica]cluster.Offset{}
	for i, p := range t.Partitions {
		tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}
		for _, id := range p.ISR {
			if start, ok := answers[id][tp.Partition]; ok {
				starts[request.Replica{Partition: tp, Broker: id}] = start
			}
		}
	}
	return starts
}
