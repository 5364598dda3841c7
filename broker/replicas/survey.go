package replicas

import (
	"path"
	"slices"

	"strandline/broker/segment"
	"strandline/metadata/cluster"
	"strandline/metadata/disk"
)

// Survey is what the log directories say before any log is opened.
type Survey struct {
	// StopEpoch is the highest broker epoch in a clean-shutdown file, or NoBrokerEpoch.
	StopEpoch cluster.BrokerEpoch
	Folders   map[cluster.TopicPartition]FoundFolder
}

// FoundFolder is the folder of one replica.
type FoundFolder struct {
	Topic, Path string
	// Index is the metadata index at which the folder was made; 0 if it is unknown.
	Index uint64
	// LogStart is the checkpointed log start offset; 0 if there is none.
	LogStart cluster.Offset
}

// Bases returns the base offsets of the folder's segments in order.
func (f FoundFolder) Bases(fs disk.FS) ([]cluster.Offset, error) {
	names, err := fs.List(f.Path)
	var bases []cluster.Offset
	for _, name := range names {
		if base, suffix, ok := segment.ParseName(name); ok && suffix == segment.LogSuffix {
			bases = append(bases, base)
		}
	}
	slices.Sort(bases)
	return bases, err
}

// Survey reads the directories and changes nothing. It leaves out what it cannot
// read; Manager.Start reports that.
func (d *Dirs) Survey() Survey {
	s := Survey{StopEpoch: cluster.NoBrokerEpoch, Folders: map[cluster.TopicPartition]FoundFolder{}}
	moves := map[cluster.TopicPartition]uint64{}
	for _, one := range d.dirs {
		s.StopEpoch = max(s.StopEpoch, one.epoch)
		starts := d.logStarts(one)
		for _, f := range d.readableFolders(one) {
			if f.meta.moves < moves[f.tp()] {
				continue // left behind by a move (M7)
			}
			found := FoundFolder{Topic: f.key.topic, Path: f.path()}
			if f.meta.index != indexUnknown {
				found.Index = f.meta.index
			}
			found.LogStart = starts[f.key]
			s.Folders[f.tp()], moves[f.tp()] = found, f.meta.moves
		}
	}
	return s
}

// logStarts returns the checkpointed log start offsets. Where the checkpoint and its
// checksummed copy disagree, the lower offset counts: a higher one would delete records.
func (d *Dirs) logStarts(one *dir) map[folderKey]cluster.Offset {
	data, _ := disk.ReadFile(d.cfg.FS, path.Join(one.path, logStartName))
	starts, err := parseOffsets(data)
	data, _ = disk.ReadFile(d.cfg.FS, path.Join(one.path, logStartName+copySuffix))
	if c, ok := parseCopy(data, one.id.String()+logStartName+copySuffix); ok {
		if err != nil {
			return c.offsets
		}
		for k, o := range starts {
			starts[k] = min(o, c.offsets[k])
		}
	}
	return starts
}

func (d *Dirs) readableFolders(one *dir) []folder {
	var folders []folder
	names, _ := d.cfg.FS.List(one.path)
	for _, name := range names {
		if k, ok := parseFolder(name); ok {
			if f, empty, err := readFolder(d.cfg.FS, one, k); err == nil && !empty {
				folders = append(folders, f)
			}
		}
	}
	return folders
}

// Rebase lowers every metadata index in the directories to at most index, so that
// M6 holds for repaired metadata. That metadata must list every topic that is to stay.
// A clean stop at or after the broker epoch then counts as a clean stop at that epoch.
func (d *Dirs) Rebase(index uint64, epoch cluster.BrokerEpoch) error {
	for _, one := range d.dirs {
		for _, f := range d.readableFolders(one) {
			if f.meta.index == indexUnknown || f.meta.index <= index {
				continue
			}
			f.meta.index = index
			if err := disk.WriteFileAtomic(d.cfg.FS, path.Join(f.path(), partitionName), f.meta.encode()); err != nil {
				return &DirError{Dir: f.path(), Reason: partitionName + " cannot be written", Cause: err}
			}
		}
		if one.clean {
			one.epoch = min(one.epoch, epoch)
			if err := writeCleanStop(d.cfg.FS, one.path, one.epoch); err != nil {
				return &DirError{Dir: one.path, Reason: cleanName + " cannot be written", Cause: err}
			}
		}
	}
	return nil
}

// SetAside renames the folders of the chosen partitions to strays, and counts them.
// Call it before Manager.Start.
func (d *Dirs) SetAside(chosen func(cluster.TopicPartition) bool) (count int, err error) {
	for _, one := range d.dirs {
		for _, f := range d.readableFolders(one) {
			if !chosen(f.tp()) {
				continue
			}
			if _, err := setAside(d.cfg.FS, f, straySuffix); err != nil {
				return count, &DirError{Dir: f.path(), Reason: "it cannot be renamed", Cause: err}
			}
			one.strayed = append(one.strayed, f.key)
			count++
		}
	}
	return count, nil
}
