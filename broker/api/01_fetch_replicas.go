package api

import (
	"context"
	"slices"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// debuggingReplica is the replica id of tools such as kafka-replica-verification. Any
// replica answers them.
const debuggingReplica = -2

// fetcherBrokerID returns the requesting broker's id, or NoBroker for a consumer.
func fetcherBrokerID(replica int32) cluster.BrokerID {
	return max(cluster.BrokerID(replica), cluster.NoBroker)
}

// replicaFetchRefusalCode refuses a client's fetch that carries a broker's id. Such a fetch
// would acknowledge records in that broker's name. Followers use broker/replication.
func replicaFetchRefusalCode(p *image.Partition, id cluster.BrokerID) int16 {
	if id == p.Leader || !slices.Contains(p.Replicas, id) {
		return codeNotLeaderOrFollower
	}
	return codeClusterAuthorizationFailed
}

// redirectToRack reports whether the consumer is redirected to an in-sync replica in its rack (KIP-392), and if so
// discards the records already read. A consumer that Metadata responses already route to its own zone is not
// redirected.
func (f *fetchState) redirectToRack(p *fetchPartition) bool {
	self, r := &f.h.cfg.Broker, &p.result
	inOtherRack := f.req.Rack != "" && f.req.Rack != self.Rack
	if !self.RackAwareReads || !inOtherRack {
		return false
	}
	leads := p.image.Leader == cluster.BrokerID(self.NodeID)
	if !leads || p.read.Offset > r.HighWatermark {
		return false
	}
	if routedByMetadata := f.call.from.Steered && p.topic.Bucket(); routedByMetadata {
		return false
	}
	for _, id := range p.image.ISR {
		b, ok := f.img.Broker(id)
		if !ok || !b.Active() || b.Rack != f.req.Rack {
			continue
		}
		if _, ok := endpointOn(b, f.call.Listener); ok {
			r.Release()
			*r = partition.ReadResult{
				HighWatermark:    r.HighWatermark,
				LastStableOffset: r.LastStableOffset,
				LogStartOffset:   r.LogStartOffset,
			}
			p.redirect = b
			return true
		}
	}
	return false
}

// readsNearby reports whether the consumer reads from this broker because they share a rack.
func (f *fetchState) readsNearby(p *fetchPartition) bool {
	self := &f.h.cfg.Broker
	if f.call.from.Steered && p.topic.Bucket() {
		return f.call.from.Zone == self.Rack
	}
	return self.RackAwareReads && f.req.Rack != "" && f.req.Rack == self.Rack
}

// preferredReplica returns the PreferredReadReplica of the fetch response.
func (p *fetchPartition) preferredReplica() cluster.BrokerID {
	if p.redirect == nil {
		return cluster.NoBroker
	}
	return p.redirect.ID
}

// markOutOfRange flags a partition for confirmOutOfRange when its fetch offset is past this log's end or diverges from
// the log. The offset may be valid on a newer leader, in which case an error would wrongly reset the consumer's
// position.
func (f *fetchState) markOutOfRange(p *fetchPartition) {
	if f.h.cfg.Leadership != nil && len(p.image.Replicas) > 1 &&
		p.image.Leader == cluster.BrokerID(f.h.cfg.Broker.NodeID) {
		p.needsConfirmation, f.needsConfirmation = true, true
	}
}

// confirmOutOfRange keeps out-of-range and divergence results only if the controller confirms
// that the partition has had no other leader.
func (f *fetchState) confirmOutOfRange(ctx context.Context) {
	confirmed, img := f.h.cfg.Leadership.ConfirmMetadataCurrent(ctx), f.h.cfg.Cluster.Image()
	for i := range f.parts {
		p := &f.parts[i]
		if !p.needsConfirmation {
			continue
		}
		topic, code := lookUpTopic(img, f.req.Version >= 13, p.key.Name, p.key.ID)
		if !confirmed || code != codeNone || int(p.key.Partition) >= len(topic.Partitions) ||
			topic.Partitions[p.key.Partition].LeaderEpoch != p.image.LeaderEpoch {
			p.code = codeNotLeaderOrFollower
		}
	}
}
