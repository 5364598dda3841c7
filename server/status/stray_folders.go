package status

import (
	"fmt"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"strandline/admin/report"
	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/finding"
	"strandline/internal/textfile"
)

const (
	// strayListingTimeout bounds how long a disk that has begun to hang delays a probe.
	strayListingTimeout = 300 * time.Millisecond
	// strayFoldersNamedMax bounds the folders in a finding's text. A node that rejoins can set thousands aside.
	strayFoldersNamedMax = 10
)

// strayFolders finds the folders that a broker has set aside. It asks the disks each time, because the operator removes
// such folders while the broker runs.
type strayFolders struct {
	listing singleflight.Group // keeps calls from piling up on a disk that hangs
	last    atomic.Pointer[[]string]
}

// paths returns the stray folders in dirs. If the disks are slow to say, it returns those of the last listing.
func (s *strayFolders) paths(fs disk.FS, dirs []string) []string {
	listed := s.listing.DoChan("", func() (any, error) {
		s.last.Store(new(listStrayFolders(fs, dirs)))
		return nil, nil
	})
	select {
	case <-listed:
	case <-time.After(strayListingTimeout):
	}
	if last := s.last.Load(); last != nil {
		return *last
	}
	return nil
}

func listStrayFolders(fs disk.FS, dirs []string) (paths []string) {
	for _, dir := range dirs {
		names, _ := fs.List(dir) // a directory that fails gets a finding of its own
		for _, name := range names {
			if _, stray := logdir.ParseStrayName(name); stray {
				paths = append(paths, path.Join(dir, name))
			}
		}
	}
	slices.Sort(paths)
	return paths
}

// strayFolderFindings names the stray folders in the log directories that work, those of users' topics first.
func (r *Reporter) strayFolderFindings() []finding.Finding {
	var dirs []string
	for _, d := range r.Replicas.Space.DirStatuses() {
		if d.Offline == nil {
			dirs = append(dirs, d.Path)
		}
	}
	return describeStrayFolders(r.strays.paths(r.Disks, dirs))
}

func describeStrayFolders(paths []string) []finding.Finding {
	if len(paths) == 0 {
		return nil
	}
	var topics, ofUsers, internal []string
	for _, folder := range paths {
		key, _ := logdir.ParseStrayName(path.Base(folder))
		topics = append(topics, key.Topic)
		if cluster.IsInternalTopic(key.Topic) {
			internal = append(internal, folder)
		} else {
			ofUsers = append(ofUsers, folder)
		}
	}
	slices.Sort(topics)
	text := fmt.Sprintf("it has set folders aside, which may hold records that the topics lack: %s. "+
		"On its machine, `strandline segment dump --deep FOLDER/*.log` prints their records. "+
		"Remove the *-stray folders when you no longer need them",
		textfile.JoinFirst(slices.Concat(ofUsers, internal), strayFoldersNamedMax))
	return []finding.Finding{{Code: report.CodeStrayFolders, Topics: slices.Compact(topics), Text: text}}
}
