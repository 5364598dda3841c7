package replicas

import (
	"strandline/internal/cluster"
)

// Cordoned returns the directories in cordoned.log.dirs.
func (m *Manager) Cordoned() (ids []cluster.DirectoryID) {
	for _, d := range m.dirs {
		if m.settings.cordons(d) {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// isBetterDir compares two directories for a new replica.
func (m *Manager) suitsBetter(d, than *dir) bool {
	if cordoned := m.settings.cordons(d); cordoned != m.settings.cordons(than) {
		return !cordoned
	}
	return d.replicas.Load() < than.replicas.Load()
}
