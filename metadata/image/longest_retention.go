package image

import (
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// RetentionDefaults returns the sources of retention defaults of each registered broker, running or not. It leaves out
// the brokers whose files are unknown.
func (i *Image) RetentionDefaults() map[cluster.BrokerID]config.Layers {
	all := map[cluster.BrokerID]config.Layers{}
	for _, b := range i.brokers {
		if static, known := i.StaticRetentionDefaults(b); known {
			all[b.ID] = config.Layers{Broker: i.BrokerConfig(b.ID), Cluster: i.BrokerConfig(cluster.NoBroker), Static: static}
		}
	}
	return all
}

// RetentionDefaultsBeside is RetentionDefaults without one broker, whose registration may be of an earlier file.
func (i *Image) RetentionDefaultsBeside(self cluster.BrokerID) []config.Layers {
	all := i.RetentionDefaults()
	delete(all, self)
	return slices.Collect(maps.Values(all))
}

// WithLongestRetention returns the layers of a topic on the broker self, with the total retention that applies while
// the brokers' files differ. So one broker's file cannot shorten a tier.
func (i *Image) WithLongestRetention(self cluster.BrokerID, topic config.Layers) config.Layers {
	if !topic.KeepsLongestRetention() {
		return topic
	}
	return topic.WithLongestRetention(i.RetentionDefaultsBeside(self))
}

// RetentionFilesChanged reports whether a broker's file in RetentionDefaults has come, gone or changed.
func (d *Delta) RetentionFilesChanged() bool {
	fileIn := func(img *Image, b *Broker) (static map[string]string, known bool) {
		if b == nil {
			return nil, false
		}
		return img.StaticRetentionDefaults(b)
	}
	return slices.ContainsFunc(d.Brokers, func(c BrokerChange) bool {
		before, wasKnown := fileIn(d.From, c.Old)
		after, known := fileIn(d.To, c.New)
		return known != wasKnown || !maps.Equal(before, after)
	})
}
