package replicas

import (
	"path"
	"slices"

	"strandline/broker/locallog"
	"strandline/metadata/cluster"
	"strandline/metadata/disk"
)

// identity names a partition in the stamps of its log. It is part of the format.
func identity(topic cluster.TopicID, k folderKey) string { return topic.String() + " " + k.String() }

// identifyFolder is readFolder, but it rewrites a partition.metadata that is lost,
// damaged or another folder's, where the folder belongs to the topic of its name.
//
// The stamps of the log decide that. A log without stamps is taken by its name, as
// Apache Kafka does, but only on a node that cannot have missed a deletion.
func (m *Manager) identifyFolder(d *dir, k folderKey) (f folder, empty bool, err error) {
	f, empty, err = readFolder(m.fs, d, k)
	img := m.cfg.Watch.Image()
	topic, placed := m.placedHere(img, k)
	if !placed || f.meta.topic == topic.ID || err != nil && !isDamaged(err) || m.existsElsewhere(d, k) {
		return f, empty, err
	}
	owner, readErr := locallog.OwnedBy(m.fs, f.path(), identity(topic.ID, k))
	if readErr != nil {
		return f, false, readErr
	}
	// An intact file that names no live topic is that of a deleted one.
	_, swapped := img.TopicByID(f.meta.topic)
	_, had := d.hadRecords(k)
	unusable := err != nil || swapped || empty && had
	byName := owner == locallog.Unstamped && unusable && m.cfg.ImageComplete
	if owner != locallog.Owned && !byName {
		return f, empty, err
	}
	f.meta = partitionMeta{topic: topic.ID, index: img.Index()}
	name := path.Join(f.path(), partitionName)
	m.cfg.Logger.Warn(partitionName+" is missing or wrong and is written again", "file", name, "topic_id", topic.ID.String())
	return f, false, disk.WriteFileAtomic(d.ballast, name, f.meta.encode())
}

// existsElsewhere reports whether another log directory has a folder of that name,
// as an interrupted move leaves it.
func (m *Manager) existsElsewhere(d *dir, k folderKey) bool {
	return slices.ContainsFunc(m.cfg.Dirs.dirs, func(other *dir) bool {
		_, err := m.fs.Stat(path.Join(other.path, k.String()))
		return other != d && err == nil
	})
}
