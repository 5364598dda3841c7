package replicas

import (
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"strandline/broker/storage/logdir"
	"strandline/metadata/image"
)

// pendingRemoval is a folder that has been renamed with the -delete suffix and is removed once its delay has passed.
type pendingRemoval struct {
	dir   *dir
	path  string
	due   time.Time
	bytes int64 // counted in dir.deletedBytes
}

// removeReplicas closes the replicas that are no longer assigned to this broker, because of a topic deletion or a
// reassignment. Their folders are durably renamed, and their checkpoint entries durably removed, before the name is
// reused (M2). Draining a broker reassigns thousands of replicas in small groups, so those entries are removed lazily:
// with the next checkpoint write, or before the next folder is created.
func (m *Manager) removeReplicas(img *image.Image, gone []*replica) {
	folders := make([]folder, len(gone))
	bytes := make([]int64, len(gone))
	for i, r := range gone {
		m.Moves.stop(r.TopicPartition())
		m.hosted.remove(r.TopicPartition())
		m.damaged = slices.DeleteFunc(m.damaged, func(f damagedFolder) bool { return f.Key == r.Key && f.dir == r.dir })
		r.dir.replicas.Add(-1)
		if r.p != nil {
			bytes[i] = r.p.LocalBytes()
			if err := r.p.Close(false); err != nil {
				m.cfg.Logger.Warn("log of a deleted replica did not close", "partition", r.Key.String(), "err", err)
			}
		}
		if m.cfg.Hosting != nil {
			m.cfg.Hosting.Unhosted(r.Key.Topic, r.TopicPartition())
		}
		m.notifyRemoved(r.TopicPartition())
		folders[i] = r.folder
	}
	m.dropCheckpointsOfDeletedTopics(img, folders)
	for i, r := range gone {
		var delay time.Duration
		if r.p != nil {
			delay = r.p.Settings().FileDeleteDelay
		}
		m.scheduleFolderRemoval(r.folder, delay, bytes[i])
		for _, file := range r.dir.Checkpoints() {
			file.Drop(r.Key)
		}
	}
}

// dropCheckpointsOfDeletedTopics durably removes the checkpoint entries of those folders whose topics were deleted.
// Call it before the folders are renamed. An entry has no topic id, so after a crash an entry without its folder would
// look like lost records of a new topic with the same name.
func (m *Manager) dropCheckpointsOfDeletedTopics(img *image.Image, folders []folder) {
	dirs := map[*dir]struct{}{}
	for _, f := range folders {
		if _, exists := img.TopicByID(f.Meta.Topic); exists || f.Meta.Index > img.Index() {
			continue
		}
		for _, file := range f.dir.Checkpoints() {
			file.Drop(f.Key)
		}
		dirs[f.dir] = struct{}{}
	}
	for d := range dirs {
		if err := d.PersistCheckpointRemovals(); err != nil {
			m.handleDirError(d, err)
		}
	}
}

// discardMovedFolder disposes of the folder that a replica had before a move; applying is held.
func (m *Manager) discardMovedFolder(former *replica) {
	m.scheduleFolderRemoval(former.folder, former.p.Settings().FileDeleteDelay, former.p.LocalBytes())
	m.dropUnhostedCheckpoints(former.dir)
	m.dirReportDue.Store(true)
}

// scheduleFolderRemoval renames a folder and plans its removal.
func (m *Manager) scheduleFolderRemoval(f folder, delay time.Duration, bytes int64) {
	aside, err := logdir.RenameWithSuffix(m.fs, f.Folder, logdir.DeleteSuffix)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		m.cfg.Logger.Error("folder of a deleted replica cannot be renamed", "folder", f.Path(), "err", err)
		m.handleDirError(f.dir, err)
		return
	}
	m.hook(StepTopicDeletion)
	if aside != "" {
		m.removals = append(m.removals, pendingRemoval{dir: f.dir, path: aside, due: m.cfg.Now().Add(delay), bytes: bytes})
		f.dir.deletedBytes.Add(bytes)
	}
	m.cfg.Logger.Info("replica deleted", "partition", f.Key.String(), "topic_id", f.Meta.Topic.String())
}

// dropUnhostedCheckpoints drops a directory's checkpoint entries of replicas that are not hosted.
func (m *Manager) dropUnhostedCheckpoints(d *dir) {
	hosted := map[logdir.Key]struct{}{}
	for _, r := range m.hosted.all() {
		if r.dir == d {
			hosted[r.Key] = struct{}{}
		}
	}
	for _, f := range m.unknown {
		if f.dir == d {
			hosted[f.Key] = struct{}{}
		}
	}
	for _, f := range m.damaged {
		if f.dir == d {
			hosted[f.Key] = struct{}{}
		}
	}
	for _, file := range d.Checkpoints() {
		file.Keep(func(k logdir.Key) bool { _, ok := hosted[k]; return ok })
		if err := file.WriteChanges(); err != nil {
			m.handleDirError(d, err)
		}
	}
}

// removeExpiredFolders removes the folders whose delay has passed. Failed removals are
// retried.
func (m *Manager) removeExpiredFolders(now time.Time) {
	m.applying.Lock()
	var due []pendingRemoval
	m.removals = slices.DeleteFunc(m.removals, func(r pendingRemoval) bool {
		expired := !r.due.After(now) && r.dir.offlineErr() == nil
		if expired {
			due = append(due, r)
		}
		return expired
	})
	m.applying.Unlock()
	for _, r := range due {
		err := m.fs.RemoveAll(r.path)
		if err == nil {
			err = m.fs.SyncDir(r.dir.Path)
		}
		if err != nil {
			m.cfg.Logger.Warn("folder of a deleted replica cannot be removed yet", "folder", r.path, "err", err)
			r.due = now.Add(failedReplicaRetryInterval)
			m.applying.Lock()
			m.removals = append(m.removals, r)
			m.applying.Unlock()
			continue
		}
		r.dir.deletedBytes.Add(-r.bytes)
	}
}

// resolveUnknownFolders handles the folders whose topics were unknown at startup, once the metadata image includes this
// broker's current registration. Each folder is hosted, removed because its topic was deleted, or kept as a stray (M2).
// It reports whether this call resolved them.
func (m *Manager) resolveUnknownFolders(img *image.Image) bool {
	if m.unknownResolved || m.epoch.Load() < 0 || img.Index() < uint64(m.epoch.Load()) {
		return false
	}
	m.unknownResolved = true
	unknown := m.unknown
	m.unknown = nil
	unknown = slices.DeleteFunc(unknown, func(f folder) bool {
		err := m.unknownTopicIDError(img, f)
		if err != nil {
			m.damaged = append(m.damaged, damagedFolder{f, err})
		}
		return err != nil
	})
	m.registerDamagedReplicas(img)
	m.dropCheckpointsOfDeletedTopics(img, unknown)
	dirs := map[*dir]struct{}{}
	for _, f := range unknown {
		topic, p, ok := img.Partition(f.TopicPartition())
		switch {
		case ok && slices.Contains(p.Replicas, m.self) && topic.Name == f.Key.Topic:
			m.openReplica(m.settings.topic(img, topic), f, openExistingFolder)
			continue
		// The image is at least as new as the folder and does not assign it here, so the replica was deleted or moved. A
		// newer folder may belong to a topic that this metadata has lost, and is kept (M2).
		case f.Meta.Index <= img.Index():
			m.scheduleFolderRemoval(f, 0, 0)
		default:
			if aside, ok := m.renameAsStray(f); ok {
				m.cfg.Logger.Error(
					"folder of a partition that the cluster does not know: kept under another name, remove it by hand",
					"partition", f.Key.String(), "topic_id", f.Meta.Topic.String(), "folder", aside)
			}
		}
		dirs[f.dir] = struct{}{}
	}
	m.renameUnassignedDamagedFolders()
	for d := range dirs {
		m.dropUnhostedCheckpoints(d)
	}
	return true
}

// renameAsStray renames a folder to a -stray name, which is kept but never opened, and returns that name.
func (m *Manager) renameAsStray(f folder) (newPath string, ok bool) {
	newPath, err := logdir.RenameWithSuffix(m.fs, f.Folder, logdir.StraySuffix)
	if err != nil {
		m.cfg.Logger.Error("stray folder cannot be renamed", "folder", f.Path(), "err", err)
		m.handleDirError(f.dir, err)
		return "", false
	}
	return newPath, true
}

// handleLeftoverFolder reports whether name is a deleted, stray or partly moved folder left by an earlier run, and
// schedules its removal unless it is a stray.
func (m *Manager) handleLeftoverFolder(d *dir, name string) bool {
	switch {
	case !logdir.IsSuffixedFolderName(name):
		return false
	case m.Moves.recordInterruptedMove(d, name), strings.HasSuffix(name, logdir.DeleteSuffix):
		m.removals = append(m.removals, pendingRemoval{dir: d, path: path.Join(d.Path, name), due: m.cfg.Now()})
	case strings.HasSuffix(name, logdir.StraySuffix):
	default:
		return false
	}
	return true
}

// removeDeletedFoldersNow removes the folders of deleted replicas without waiting for their delay.
func (m *Manager) removeDeletedFoldersNow(d *dir) {
	m.applying.Lock()
	for i := range m.removals {
		if m.removals[i].dir == d {
			m.removals[i].due = time.Time{}
		}
	}
	m.applying.Unlock()
	m.removeExpiredFolders(m.cfg.Now())
}
