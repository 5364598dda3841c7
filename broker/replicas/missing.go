package replicas

import (
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// findMissingReplicas lists the replicas that the image places here and that were not found,
// or not whole.
func (m *Manager) findMissingReplicas(img *image.Image) {
	if !img.Clustered() {
		return
	}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}
			switch r := m.hosted.lookup(tp); {
			case !slices.Contains(p.Replicas, m.self):
			case r == nil:
				m.missing = append(m.missing, tp)
			case len(p.Replicas) > 1 && (isDamaged(r.err) || r.p != nil && r.role.hole != cluster.NoOffset):
				m.incomplete = append(m.incomplete, tp)
			}
		}
	}
}

// Missing returns the replicas that had no folder at the start. The broker registers
// them, so that the controller does not elect them for what they once had.
func (m *Manager) Missing() []cluster.TopicPartition { return m.missing }

// Incomplete returns the replicas with peers that were corrupt or lacked a segment at the
// start. They may still hold the only copy of other records.
func (m *Manager) Incomplete() []cluster.TopicPartition { return m.incomplete }

// awaitingRegistration returns the replicas that get no new folder before the broker is registered.
// An empty folder would hide the loss after a crash, or double one that was found.
func (m *Manager) awaitingRegistration() map[cluster.TopicPartition]bool {
	if m.unknownResolved {
		return nil
	}
	all := map[cluster.TopicPartition]bool{}
	for _, tp := range m.missing {
		all[tp] = true
	}
	for _, f := range m.unknown {
		all[f.TopicPartition()] = true
	}
	return all
}

// hasPeers reports whether the partition has a replica on another broker too.
func hasPeers(img *image.Image, tp cluster.TopicPartition) bool {
	_, p, ok := img.Partition(tp)
	return ok && len(p.Replicas) > 1
}

// firstHole returns the first offset of a lost segment that the tier does not have and
// a peer may, or NoOffset.
func firstHole(settings config.Topic, cfg locallog.Config, log *locallog.Log) cluster.Offset {
	if !cfg.Replicated {
		return cluster.NoOffset
	}
	dense, needed := showsLosses(settings, log), max(cfg.LogStart, cfg.RemoteEnd)
	if dense && cfg.LogStart != cluster.NoOffset && needed < log.LocalStartOffset() {
		return cfg.LogStart
	}
	for _, gone := range log.LostRanges() {
		if gone.To > needed && (dense || gone.To > log.EndOffset()) {
			return gone.From
		}
	}
	return cluster.NoOffset
}

// showsLosses reports whether the gaps in Log.LostRanges are lost segments. In a log that is
// compacted locally, only a lost tail can be told from a gap.
func showsLosses(settings config.Topic, log *locallog.Log) bool {
	return settings.Tiered || !settings.CleanupPolicy.Compact() && !log.Compacted()
}

// acceptLoss lowers the checkpoints of a log that lost its tail, before it is written
// again. They were the evidence of the loss until the controller knew.
func (m *Manager) acceptLoss(r *replica) error {
	if r.role.hole == cluster.NoOffset {
		return nil
	}
	return m.lowerCheckpoints(r.home.Load(), r.Key, r.p.Checkpoints())
}

// refetchLostSegment makes a follower fetch its lost segment again; r.role is locked. A replica
// that the controller still counts on keeps its records.
func (m *Manager) refetchLostSegment(r *replica, want *image.Partition) error {
	if r.role.hole != cluster.NoOffset && !slices.Contains(want.ISR, m.self) && !slices.Contains(want.ELR, m.self) {
		if err := r.p.Refetch(want.LeaderEpoch, r.role.hole); err != nil {
			return err
		}
	}
	r.role.hole = cluster.NoOffset
	r.role.incomplete.Store(false)
	return nil
}

// reportedDir returns the directory that the controller should have on record. A
// replica that failed alone is reported as lost, so that a peer takes over.
// Without peers that is done only for changed files, so that the log gets a new leader epoch.
func (r *replica) reportedDir(p *image.Partition) cluster.DirectoryID {
	if err := r.failure(); err != nil && r.dir.offlineErr() == nil && (len(p.Replicas) > 1 || r.filesChanged()) {
		return cluster.LostDirectory
	}
	return r.dir.ID
}
