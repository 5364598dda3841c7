package image

import (
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// Limits returns the values of config.DeletingKeys on each registered broker, running or not. It leaves out the values
// that a broker's release does not register. The caller must not modify the result.
func (i *Image) Limits() config.Limits { return i.limits }

// resolveLimits computes Limits, which is read for each replica and each expired object.
func (i *Image) resolveLimits() config.Limits {
	limits := config.Limits{}
	for _, b := range i.brokers {
		static, known := i.StaticRetentionDefaults(b)
		if !known {
			continue
		}
		layers := i.LimitLayers(b.ID, static)
		for _, key := range config.DeletingKeys {
			if _, registered := static[key.BrokerKey]; registered || key.TopicKey != "" {
				limits.Add(b.ID, layers, key)
			}
		}
	}
	if len(limits) == 0 {
		return nil // as in Empty
	}
	return limits
}

// LimitLayers returns the sources of config.DeletingKeys on a broker with the given file.
func (i *Image) LimitLayers(id cluster.BrokerID, static map[string]string) config.Layers {
	l := config.Layers{
		Broker:  maps.Clone(i.BrokerConfig(id)),
		Cluster: maps.Clone(i.BrokerConfig(cluster.NoBroker)),
		Static:  static,
	}
	// Early releases stored one broker's window as an unknown key, without effect.
	delete(l.Broker, config.RecoveryWindowKey)
	return l
}

// OffsetsRetention returns the longest offsets.retention.minutes of the brokers and static, the node's own value.
func (i *Image) OffsetsRetention(static time.Duration) time.Duration {
	return i.longest(config.OffsetsLimit, static)
}

func (i *Image) longest(key config.DeletingKey, static time.Duration) time.Duration {
	if most, known := i.limits.Most(key); known {
		return max(static, most.Duration())
	}
	return static
}

// LimitsChanged reports whether Limits has changed.
func (d *Delta) LimitsChanged() bool {
	return !maps.EqualFunc(d.From.limits, d.To.limits, slices.Equal)
}
