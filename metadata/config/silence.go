package config

import (
	"fmt"
	"time"
)

// SilenceTimeout is how long a broker may be out of all contact with the controller before it is fenced, ahead of its
// session timeout. Brokers and controllers of all releases must agree on it, so another value needs another
// SilenceFeature.
const SilenceTimeout = 4 * time.Second

// SilenceFeature is registered by a broker process whose lease always ends within SilenceTimeout of its last contact
// with the controller. Its range is empty, so every release stores it, and none shows it to clients or lets it be
// finalised.
const SilenceFeature = "strandline.silence.timeout"

// UsesSilenceTimeout reports whether this node may be part of a cluster, and leaves the session and the heartbeat
// unset.
func (b *Broker) UsesSilenceTimeout() bool {
	return b.CanFormCluster() && b.Static["broker.session.timeout.ms"] == "" &&
		b.Static["broker.heartbeat.interval.ms"] == ""
}

// quorumTimeoutsPerLease is how many quorum timeouts a broker's lease should last. An election takes up to three, and
// must fit into half of the lease.
const quorumTimeoutsPerLease = 6

// quorumTimeoutWarnings warns of a raised quorum timeout that is too long for the lease, as Kafka's default is.
func quorumTimeoutWarnings(b Broker) []Warning {
	const key = "controller.quorum.fetch.timeout.ms"
	lease := b.SessionTimeout
	if b.UsesSilenceTimeout() {
		lease = SilenceTimeout
	}
	needed := quorumTimeoutsPerLease * b.QuorumTimeout
	if !b.CanFormCluster() || needed <= max(lease, SilenceTimeout) {
		return nil
	}
	return []Warning{{
		Key: key,
		Text: fmt.Sprintf("with %s=%d, all partitions can stop while a silent controller is replaced; "+
			"remove the key, or set broker.session.timeout.ms to at least %d on every node",
			key, b.QuorumTimeout.Milliseconds(), needed.Milliseconds()),
	}}
}
