package zone

import (
	"encoding/binary"

	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// AdvertisedLeader returns the broker to advertise as a partition's leader to a client in zone. It returns the real
// leader if zone is "", if the leader is in that zone, or if no replica in that zone can serve the listener. Leader
// does not allocate.
//
// If the zone has several in-sync replicas, rendezvous hashing spreads the partitions among them. When a replica leaves
// the ISR, only the partitions advertised for that replica move to another broker.
func AdvertisedLeader(img *image.Image, t *image.Topic, partition int32, zone, listener string) cluster.BrokerID {
	p := t.Partitions[partition]
	if zone == "" || !t.Bucket() {
		return p.Leader
	}
	leader, ok := img.Broker(p.Leader)
	if !ok || leader.Fenced || servesZoneAndListener(leader, zone, listener) {
		return p.Leader
	}
	named, highest := p.Leader, uint64(0)
	for _, id := range p.ISR {
		if b, ok := img.Broker(id); ok && b.Active() && servesZoneAndListener(b, zone, listener) && !p.FailedOn(b) {
			if w := rendezvousWeight(t.ID, partition, id); w >= highest {
				named, highest = id, w
			}
		}
	}
	return named
}

func servesZoneAndListener(b *image.Broker, zone, listener string) bool {
	if b.Rack != zone {
		return false
	}
	_, ok := b.Listener(listener)
	return ok
}

// rendezvousWeight ranks the replicas of a partition (rendezvous hashing). No two have the same
// weight. Brokers of different releases must agree on it (Z1), so it may never change.
func rendezvousWeight(topic cluster.TopicID, partition int32, id cluster.BrokerID) uint64 {
	x := binary.BigEndian.Uint64(topic[:]) ^ uint64(uint32(partition))<<32 ^ uint64(uint32(id))
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9 // the finalizer of SplitMix64
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}
