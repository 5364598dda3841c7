package coordruntime

import (
	"fmt"
	"log/slog"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// Runtimes maps each internal topic to its runtime, and passes it that topic's replicas.
// Fill it before replicas are opened.
type Runtimes map[string]*Runtime

// Hosted implements replicas.HostingListener, as does Unhosted.
func (ru Runtimes) Hosted(p *partition.Partition) {
	if r, ok := ru[p.Topic()]; ok {
		r.Host(p)
	}
}

func (ru Runtimes) Unhosted(topic string, tp cluster.TopicPartition) {
	if r, ok := ru[topic]; ok {
		r.Unhost(tp)
	}
}

// startupLoadTimeout bounds how long a starting broker waits for its coordinators to load before it reports ready.
// Loading can take arbitrarily long if a view is rebuilt from a long log, or if the log's followers are offline.
const startupLoadTimeout = 30 * time.Second

// StartupWaitOver reports whether a broker that has served for the given time may stop waiting for
// its coordinators, and logs why.
func (ru Runtimes) StartupWaitOver(servingFor time.Duration, logger *slog.Logger) bool {
	for topic, r := range ru {
		if _, loading, _ := r.LoadStates(); len(loading) > 0 && servingFor < startupLoadTimeout {
			return false
		} else if len(loading) > 0 {
			logger.Warn(
				"coordinators are still loading: the broker is ready without them, and their clients are told to wait",
				"topic", topic, "partitions", len(loading), "waited", servingFor.Round(time.Millisecond))
		}
	}
	for topic, r := range ru {
		if loaded, _, failed := r.LoadStates(); len(loaded)+len(failed) > 0 {
			logger.Info("coordinators loaded",
				"topic", topic, "partitions", len(loaded), "failed", len(failed), "took", servingFor.Round(time.Millisecond))
		}
	}
	return true
}

// LoadingReasons returns the topics with loading partitions, as reasons for not being ready.
func (ru Runtimes) LoadingReasons() (reasons []string) {
	for topic, r := range ru {
		if _, loading, _ := r.LoadStates(); len(loading) > 0 {
			reasons = append(reasons, fmt.Sprintf("coordinators: %d partitions of %s are loading", len(loading), topic))
		}
	}
	return reasons
}
