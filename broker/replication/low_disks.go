package replication

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
)

// directoryIDBytes is the size of each entry of tagLowDirs.
const directoryIDBytes = len(cluster.DirectoryID{})

// LowDirsOfFollowers returns the log directories that connected followers report as short of room for mirrors. The
// caller must not change the result.
func (m *Manager) LowDirsOfFollowers() map[cluster.BrokerID][]cluster.DirectoryID {
	if low := m.lowDirs.Load(); low != nil {
		return *low
	}
	return nil
}

// setLowDirsLocked replaces what a follower has reported.
func (m *Manager) setLowDirsLocked(follower cluster.BrokerID, dirs []cluster.DirectoryID) {
	low := map[cluster.BrokerID][]cluster.DirectoryID{}
	maps.Copy(low, m.LowDirsOfFollowers())
	if len(dirs) == 0 {
		delete(low, follower)
	} else {
		low[follower] = dirs
	}
	m.lowDirs.Store(&low)
}

// takeLowDirs records the report in the session's request, unless a newer session has replaced this one. Every
// request lists all low directories, so the latest request of any of the follower's connections counts.
func (s *session) takeLowDirs() {
	dirs := lowDirsOf(&s.req)
	if slices.Equal(dirs, s.m.LowDirsOfFollowers()[s.follower]) {
		return
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if slices.Contains(s.m.sessions[s.follower], s) {
		s.m.setLowDirsLocked(s.follower, dirs)
	}
}

func setLowDirs(req *kmsg.FetchRequest, dirs []cluster.DirectoryID) {
	req.UnknownTags = kmsg.Tags{}
	var value []byte
	for _, id := range dirs {
		value = append(value, id[:]...)
	}
	if len(value) > 0 {
		req.UnknownTags.Set(tagLowDirs, value)
	}
}

func lowDirsOf(req *kmsg.FetchRequest) (dirs []cluster.DirectoryID) {
	value, _ := tagOf(&req.UnknownTags, tagLowDirs)
	for ; len(value) >= directoryIDBytes; value = value[directoryIDBytes:] {
		dirs = append(dirs, cluster.DirectoryID(value))
	}
	return dirs
}
