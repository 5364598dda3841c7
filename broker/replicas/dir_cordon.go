package replicas

import (
	"strandline/internal/cluster"
)

// CordonedDirs returns the directories in cordoned.log.dirs.
func (m *Manager) CordonedDirs() (ids []cluster.DirectoryID) {
	for _, d := range m.dirs {
		if m.settings.isCordoned(d) {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// isBetterDir reports whether d is a better log directory for a new replica than the other one.
func (m *Manager) isBetterDir(d, than *dir) bool {
	if cordoned := m.settings.isCordoned(d); cordoned != m.settings.isCordoned(than) {
		return !cordoned
	}
	return d.replicas.Load() < than.replicas.Load()
}
