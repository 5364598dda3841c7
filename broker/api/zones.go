package api

import (
	"net/netip"

	"strandline/broker/bucket/zone"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// zoneCache caches a connection's client zone, with the client id and broker list that it was computed from. Only the
// connection's reader goroutine uses it.
type zoneCache struct {
	clientID string
	brokers  []*image.Broker
	client   zone.Client
	// advertised holds the partitions that were fetched without a leader epoch while this broker
	// was their advertised leader.
	advertised map[cluster.TopicPartition]struct{}
}

// clientZone returns the zone of a request's client. It allocates only if the client id or the
// image's brokers have changed since the connection's last request.
func (h *Handler) clientZone(c *Conn, clientID []byte) zone.Client {
	if c.Console { // the remote address is the browser's, not the client's
		return zone.Client{}
	}
	m, brokers := &c.zone, h.cfg.Cluster.Image().Brokers()
	if len(brokers) == 0 {
		return zone.Client{}
	}
	// Comparing slice addresses is enough: metadata images share the slice until a broker changes.
	if len(brokers) != len(m.brokers) || &brokers[0] != &m.brokers[0] || string(clientID) != m.clientID {
		remote, _ := netip.ParseAddrPort(c.Remote)
		m.clientID, m.brokers = string(clientID), brokers
		m.client = zone.LocateClient(h.cfg.Broker.Zones, brokers, m.clientID, remote.Addr(), c.Listener)
	}
	return zone.Client{Zone: m.client.Zone, Steered: m.client.Steered && !c.isCLI}
}

// clientRoutingZone returns the zone whose replicas are advertised to the client as leaders, or "". The zone that the
// client runs in is c.from.Zone. Both stay valid after detachFromRequestBuffer.
func clientRoutingZone(c call) string {
	if !c.from.Steered {
		return ""
	}
	return c.from.Zone
}

// advertisedLeader returns the broker that a request's client is given as a partition's leader.
func (h *Handler) advertisedLeader(c call, img *image.Image, t *image.Topic, partition int32) cluster.BrokerID {
	return zone.AdvertisedLeader(img, t, partition, clientRoutingZone(c), c.Listener)
}

// leaderHint returns the current leader to include in a Produce or Fetch error. For a bucket topic, a broker never
// returns itself while it lacks a lease or refuses the partition, because clients retry at the hinted leader without a
// back-off.
func (h *Handler) leaderHint(
	c call, img *image.Image, t *image.Topic, partition int32, code int16,
) (cluster.BrokerID, cluster.LeaderEpoch) {
	p, named := t.Partitions[partition], h.advertisedLeader(c, img, t, partition)
	if named == cluster.BrokerID(h.cfg.Broker.NodeID) && t.Bucket() &&
		(code == codeNotLeaderOrFollower || h.leaderMayBeStale(p)) {
		return cluster.NoBroker, cluster.NoLeaderEpoch
	}
	return named, p.LeaderEpoch
}
