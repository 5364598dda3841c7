package replicas

import (
	"errors"
	"os"
	"path"
	"slices"

	"strandline/broker/locallog"
	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// Incomplete returns the replicas that Start found without some of their records, of
// partitions that have other replicas. The registration must name them (M10).
func (m *Manager) Incomplete() []cluster.TopicPartition { return m.incomplete }

// hasPeers reports whether the partition has a replica on another broker too.
func hasPeers(img *image.Image, tp cluster.TopicPartition) bool {
	_, p, ok := img.Partition(tp)
	return ok && len(p.Replicas) > 1
}

// findVanished returns the replicas with peers that have records by a checkpoint, and
// no folder. They keep their checkpoint entries and get no new folder until the broker
// is registered, so a crash before that does not hide the loss.
func (m *Manager) findVanished(img *image.Image) (vanished []folder) {
	for _, d := range m.cfg.Dirs.dirs {
		had := d.marks.all()
		for k, point := range d.recovery.all() {
			had[k] = max(had[k], point)
		}
		for k, end := range had {
			topic, ok := m.placedHere(img, k)
			if ok && end > 0 && len(topic.Partitions[k.partition].Replicas) > 1 && !m.hasFolder(k) {
				vanished = append(vanished, folder{dir: d, key: k, meta: partitionMeta{topic: topic.ID}})
			}
		}
	}
	return vanished
}

func (m *Manager) hasFolder(k folderKey) bool {
	return slices.ContainsFunc(m.cfg.Dirs.dirs, func(d *dir) bool {
		_, err := m.fs.Stat(path.Join(d.path, k.String()))
		return !errors.Is(err, os.ErrNotExist)
	})
}

// listIncomplete fills m.incomplete once the logs are open.
func (m *Manager) listIncomplete(img *image.Image) {
	for _, f := range m.vanished {
		m.incomplete = append(m.incomplete, f.tp())
	}
	for tp, r := range m.replicas() {
		if hasPeers(img, tp) && (isDamaged(r.err) || r.p != nil && r.role.hole != cluster.NoOffset) {
			m.incomplete = append(m.incomplete, tp)
		}
	}
}

// firstHole returns the first offset of a lost segment that the tier does not have and
// a peer may, or NoOffset. In a compacted log only a lost tail can be told from a gap.
func firstHole(settings config.Topic, cfg locallog.Config, log *locallog.Log) cluster.Offset {
	if !cfg.Replicated {
		return cluster.NoOffset
	}
	dense, needed := !settings.CleanupPolicy.Compact() && !log.Compacted(), max(cfg.LogStart, cfg.RemoteEnd)
	if dense && cfg.LogStart != cluster.NoOffset && needed < log.LocalStartOffset() {
		return cfg.LogStart
	}
	for _, gone := range log.Missing() {
		if gone.To > needed && (dense || gone.To > log.EndOffset()) {
			return gone.From
		}
	}
	return cluster.NoOffset
}

// acceptLoss lowers the checkpoints of a log that lost its tail, before it is written
// again. They were the evidence of the loss until the controller knew.
func (m *Manager) acceptLoss(r *replica) error {
	if r.role.hole == cluster.NoOffset {
		return nil
	}
	return m.lower(r.home.Load(), r.key, r.p.Checkpoints())
}

// mendHole makes a follower fetch its lost segment again; r.role is locked. A replica
// that the controller still counts on keeps its records.
func (m *Manager) mendHole(r *replica, want *image.Partition) error {
	if r.role.hole != cluster.NoOffset && !slices.Contains(want.ISR, m.self) && !slices.Contains(want.ELR, m.self) {
		if err := r.p.Refetch(want.LeaderEpoch, r.role.hole); err != nil {
			return err
		}
	}
	r.role.hole = cluster.NoOffset
	return nil
}

// firstRecords reports whether a replica with peers has committed records of which no
// checkpoint knows yet. findVanished needs that entry.
func (r *replica) firstRecords() bool {
	if len(r.p.Role().Replicas) < 2 || r.p.HighWatermark() == 0 || r.dir.offlineErr() != nil {
		return false
	}
	mark, _ := r.dir.marks.get(r.key)
	return mark == 0
}

// reportedDir returns the directory that the controller should have on record. A
// replica that failed alone is reported as lost, so that a peer takes over.
func (r *replica) reportedDir(p *image.Partition) cluster.DirectoryID {
	if len(p.Replicas) > 1 && r.dir.offlineErr() == nil && (r.p == nil || r.p.LogState().Offline != nil) {
		return cluster.LostDirectory
	}
	return r.dir.id
}
