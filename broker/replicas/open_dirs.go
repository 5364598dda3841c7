package replicas

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// openAll reads the directories and opens the logs of every partition that the image
// assigns here. Other folders wait for resolveUnknownFolders.
func (m *Manager) openAll(ctx context.Context) error {
	loader := logdir.Loader{
		FS:                 m.fs,
		Logger:             m.cfg.Logger,
		LastRun:            cluster.NoBrokerEpoch,
		StartsByCheckpoint: m.logStartOnlyInCheckpoint,
		Index:              func() uint64 { return m.cfg.Watch.Image().Index() },
	}
	if b, ok := m.cfg.Watch.Image().Broker(m.self); ok {
		loader.LastRun = b.Epoch
		// Every release that registers this feature writes the copies. The registered format level cannot tell, because a
		// lone broker may register level 1, as the one release without copies did.
		_, loader.LastRunKeptCopies = b.Features[image.CutsFeature]
	}
	var found []folder
	for _, d := range m.dirs {
		d.ballast = m.Space.newBallast(d)
		if err := loader.Load(d.Dir, d.ballast); err != nil {
			return err
		}
		if d.Clean && d.Epoch >= 0 && uint64(d.Epoch) > m.maxMetadataIndex() {
			return m.metadataLostError(d.Path, "was closed", uint64(d.Epoch))
		}
	}
	for _, d := range m.dirs {
		folders, err := m.openDir(d)
		if err != nil {
			return err
		}
		found = append(found, folders...)
	}
	found, former, err := dedupeFolders(found)
	if err != nil {
		return err
	}
	for _, f := range former {
		m.cfg.Logger.Info("a stop cut off the end of a move: what it left goes", "folder", f.Path())
		m.scheduleFolderRemoval(f, 0, 0)
	}
	img := m.cfg.Watch.Image()
	for _, f := range found {
		if f.Meta.Index != logdir.MetadataIndexUnknown && f.Meta.Index > m.maxMetadataIndex() {
			return m.metadataLostError(f.Path(), "was made", f.Meta.Index)
		}
	}
	var hosted []folder
	settings := map[cluster.TopicID]*config.Topic{}
	for _, f := range found {
		topic, p, ok := img.Partition(f.TopicPartition())
		if ok && slices.Contains(p.Replicas, m.self) && topic.Name == f.Key.Topic {
			hosted = append(hosted, f)
			if settings[topic.ID] == nil {
				settings[topic.ID] = new(m.settings.topic(img, topic))
			}
		} else if err := m.unknownTopicIDError(img, f); err != nil {
			m.damaged = append(m.damaged, damagedFolder{f, err})
		} else {
			m.unknown = append(m.unknown, f)
		}
	}
	parallel(len(hosted), int(m.cfg.Broker.RecoveryThreads)*len(m.dirs), func(i int) {
		if ctx.Err() != nil || m.ctx.Err() != nil {
			return
		}
		m.openReplica(*settings[hosted[i].Meta.Topic], hosted[i], openExistingFolder)
		m.hook(StepStartupRecovery)
	})
	m.registerDamagedReplicas(img)
	m.findMissingReplicas(img)
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("start cancelled: %w", err)
	}
	m.logReplicasMissingFromOutdatedDirs(img)
	for _, d := range m.dirs {
		m.reportLostFolders(img, d, found)
		m.dropOrphanCheckpoints(d, found)
	}
	return nil
}

// maxMetadataIndex is the highest metadata index that a log directory may refer to (M6).
func (m *Manager) maxMetadataIndex() uint64 {
	if !m.cfg.ImageComplete {
		return logdir.MetadataIndexUnknown
	}
	return m.cfg.Watch.Image().Index()
}

func (m *Manager) metadataLostError(name, what string, index uint64) error {
	return &logdir.Error{
		Dir: name,
		Reason: fmt.Sprintf("it %s at metadata index %d, but %s ends at %d: what was decided in between is lost",
			what, index, m.cfg.Broker.MetadataLogDir, m.maxMetadataIndex()),
		Remedy: "bring back metadata.log.dir as it was with these log directories, or move away what is from elsewhere",
	}
}

// openDir removes a directory's clean-shutdown file (M3) and lists its folders. It
// opens no log.
func (m *Manager) openDir(d *dir) ([]folder, error) {
	names, err := d.RemoveCleanStopAndList(m.fs)
	if err != nil {
		return nil, err
	}
	var folders []folder
	if !d.Clean && !d.Fresh {
		m.cfg.Logger.Warn("the last stop was not orderly; logs are scanned past their recovery points",
			"dir", d.Path, event.Key, event.UncleanStop)
	}
	for _, name := range names {
		if m.handleLeftoverFolder(d, name) {
			continue
		}
		k, ok := logdir.ParseKey(name)
		if !ok {
			continue
		}
		f, empty, err := m.identifyFolder(d, k)
		if below, had := d.HadRecords(k); empty && had {
			err = f.BadPartitionMeta(fmt.Errorf("%w, and %s says that there were records below offset %d",
				logdir.ErrBadPartitionMeta, logdir.RecoveryCheckpointName, below))
		}
		switch {
		case (empty || err != nil) && f.IsForeign(m.fs):
		case errors.Is(err, logdir.ErrTornMeta) && f.NeverSynced(m.fs):
			// A power loss left this folder incomplete. Nothing in it counted as flushed (M8).
			if aside, ok := m.renameAsStray(f); ok {
				const message = "folder of a new partition was not written to its end and cannot be told whose it is: kept under another name, the partition begins anew"
				const remedy = "it has records that no disk had confirmed: to have them back stop the broker, write its " +
					logdir.PartitionMetadataName + " again with the id of its topic, and let it take the place of the new folder"
				m.cfg.Logger.Error(message, "partition", k.String(), "folder", aside, "err", err, "remedy", remedy)
			}
		case err != nil:
			m.damaged = append(m.damaged, damagedFolder{f, err})
		case empty:
			m.scheduleFolderRemoval(f, 0, 0)
		default:
			folders = append(folders, f)
		}
	}
	return folders, nil
}

// dedupeFolders resolves duplicate folders left by a stop at the end of a move. The
// folder with the higher move count is complete and is kept. Other duplicates are
// refused.
func dedupeFolders(found []folder) (kept, former []folder, err error) {
	at := map[cluster.TopicPartition]int{}
	for _, f := range found {
		i, twice := at[f.TopicPartition()]
		if !twice {
			at[f.TopicPartition()] = len(kept)
			kept = append(kept, f)
			continue
		}
		other := kept[i]
		switch {
		case f.Meta.Moves > other.Meta.Moves:
			kept[i], former = f, append(former, other)
		case f.Meta.Moves < other.Meta.Moves:
			former = append(former, f)
		default:
			return nil, nil, &logdir.Error{
				Dir:    f.dir.Path,
				Reason: fmt.Sprintf("%s and %s hold the same replica", other.Path(), f.Path()),
				Remedy: duplicateFolderRemedy(f, other),
			}
		}
	}
	return kept, former, nil
}

// duplicateFolderRemedy says which of two folders of a replica must go. Their times cannot tell if the names differ: a
// copy is the newer folder, but only the one with the topic's name is served.
func duplicateFolderRemedy(a, b folder) string {
	if a.Key != b.Key {
		return "move the one that is not named after its topic out of log.dirs"
	}
	return "move the older of the two folders away"
}

const folderGoneMessage = "the folder of a partition is gone, with its local records; it is made anew"

// reportLostFolders logs the replicas that have a recovery point in d but no folder. Those replicas restart with an
// empty log, which for a tiered topic begins at the remote end offset.
func (m *Manager) reportLostFolders(img *image.Image, d *dir, found []folder) {
	here := map[logdir.Key]struct{}{}
	for _, f := range found {
		here[f.Key] = struct{}{}
	}
	for _, f := range m.damaged {
		here[f.Key] = struct{}{}
	}
	for _, k := range d.Strayed {
		here[k] = struct{}{}
	}
	for k, point := range d.Recovery.All() {
		topic, ok := img.Topic(k.Topic)
		if _, there := here[k]; there || point == 0 || !ok || int(k.Partition) >= len(topic.Partitions) ||
			!slices.Contains(topic.Partitions[k.Partition].Replicas, m.self) {
			continue
		}
		m.cfg.Logger.Error(folderGoneMessage, "partition", k.String(), "dir", d.Path, "records_below", point)
	}
}

// logReplicasMissingFromOutdatedDirs logs the replicas that have no folder because their log directory is an outdated
// copy from before their creation. Other missing folders prove nothing: the broker may have stopped before it created
// them.
func (m *Manager) logReplicasMissingFromOutdatedDirs(img *image.Image) {
	dirs := m.dirs
	if !slices.ContainsFunc(dirs, func(d *dir) bool { return d.Outdated }) {
		return
	}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			if !slices.Contains(p.Replicas, m.self) ||
				m.hosted.lookup(cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}) != nil {
				continue
			}
			placed := p.Dir(m.self)
			if i := slices.IndexFunc(dirs, func(d *dir) bool {
				return d.Outdated && (d.ID == placed || placed.IsZero())
			}); i >= 0 {
				const message = "a log directory is older than the metadata and has no folder of a partition; any local records of it are lost, and it is made anew"
				m.cfg.Logger.Error(message, "partition", logdir.Key{Topic: t.Name, Partition: int32(n)}.String(),
					"dir", dirs[i].Path)
			}
		}
	}
}

// dropOrphanCheckpoints durably removes the checkpoint entries that have no folder, so that they cannot be applied to a
// later partition of the same name.
func (m *Manager) dropOrphanCheckpoints(d *dir, found []folder) {
	here := map[logdir.Key]struct{}{}
	for _, f := range found {
		if f.dir == d {
			here[f.Key] = struct{}{}
		}
	}
	for _, f := range m.damaged {
		if f.dir == d {
			here[f.Key] = struct{}{}
		}
	}
	for _, file := range d.Checkpoints() {
		file.Keep(func(k logdir.Key) bool { _, ok := here[k]; return ok })
		if err := file.WriteChanges(); err != nil {
			m.handleDirError(d, err)
		}
	}
}
