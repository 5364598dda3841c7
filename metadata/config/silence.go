package config

import "time"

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
