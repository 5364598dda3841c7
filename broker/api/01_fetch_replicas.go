package api

import (
	"slices"

	"strandline/broker/partition"
	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// debuggingReplica is the replica id of tools such as kafka-replica-verification. Any
// replica answers them.
const debuggingReplica = -2

// consumerOr returns the requesting broker's id, or NoBroker for a consumer.
func consumerOr(replica int32) cluster.BrokerID {
	return max(cluster.BrokerID(replica), cluster.NoBroker)
}

// codeForFollower refuses a client's fetch that carries a broker's id. Such a fetch
// would acknowledge records in that broker's name. Followers use broker/replication.
func codeForFollower(p *image.Partition, id cluster.BrokerID) int16 {
	if id == p.Leader || !slices.Contains(p.Replicas, id) {
		return codeNotLeaderOrFollower
	}
	return codeClusterAuthorizationFailed
}

// redirects reports whether the leader sends the consumer to an in-sync replica in the
// consumer's rack (KIP-392). It then drops the records that were read.
func (f *fetching) redirects(p *fetchPart) bool {
	self, r := &f.h.cfg.Broker, &p.result
	if !self.RackAwareReads || f.req.Rack == "" || f.req.Rack == self.Rack ||
		p.image.Leader != cluster.BrokerID(self.NodeID) || p.read.Offset > r.HighWatermark || r.Diverging != nil {
		return false
	}
	for _, id := range p.image.ISR {
		b, ok := f.img.Broker(id)
		if !ok || !b.Active() || b.Rack != f.req.Rack {
			continue
		}
		if _, ok := endpointOn(b, f.listener); ok {
			r.Release()
			*r = partition.ReadResult{HighWatermark: r.HighWatermark, LastStableOffset: r.LastStableOffset, LogStartOffset: r.LogStartOffset}
			p.redirect = b
			return true
		}
	}
	return false
}

// preferredReplica is the response's field of that name.
func (p *fetchPart) preferredReplica() cluster.BrokerID {
	if p.redirect == nil {
		return cluster.NoBroker
	}
	return p.redirect.ID
}

// mayBeSucceeded reports whether this broker is a leader that cannot be sure of it. A
// successor may have offsets that this log lacks.
func (f *fetching) mayBeSucceeded(p *fetchPart) bool {
	topic, code := topicFor(f.img, f.req.Version >= 13, p.key.Name, p.key.ID)
	return code == codeNone && p.image.Leader == cluster.BrokerID(f.h.cfg.Broker.NodeID) && f.h.deposed(topic, p.key.Partition)
}
