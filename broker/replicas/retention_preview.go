package replicas

import (
	"strandline/broker/partition"
	"strandline/broker/storage/cleaner"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// SettingsUnder returns the settings that a topic would have here with other configs. It ignores a hold, which only
// delays what they delete.
func (m *Manager) SettingsUnder(t *image.Topic, configs map[string]string) config.Topic {
	changed := *t
	changed.Configs = configs
	changed.Hold = cluster.NoHold
	settings := m.Retention.settings
	return settings.topic(settings.image(), &changed)
}

// StateOf returns what a retention pass would now know of a replica with that status.
func (re *Retention) StateOf(s partition.Status) cleaner.RetentionState { return re.stateOf(s, false) }
