package replicas

import (
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// settings returns a topic's effective configuration here.
func (m *Manager) settings(img *image.Image, t *image.Topic) config.Topic {
	s := config.EffectiveTopic(config.Layers{
		Topic: t.Configs, Broker: img.BrokerConfig(m.self), Cluster: img.BrokerConfig(cluster.NoBroker),
		Static: m.cfg.Broker.Static, TieredByDefault: t.TieredByDefault,
	})
	if t.Hold != cluster.NoHold {
		s.RetentionTime, s.RetentionBytes = config.Forever, config.Unlimited
		if !s.TierCompacted { // the tier's compactor knows of the hold, and measures the lag meanwhile
			s.MinCompactionLag, s.MaxCompactionLag = config.Forever, config.Forever
		}
	}
	return s
}

func (m *Manager) cordoned(d *dir) bool {
	return config.Layers{Broker: m.cfg.Watch.Image().BrokerConfig(m.self), Static: m.cfg.Broker.Static}.Cordons(d.Path)
}
