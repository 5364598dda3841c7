package replicas

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strandline/broker/storage/logdir"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

const (
	// reportDirsEvery is how often changed replica directories are reported to the
	// controller.
	reportDirsEvery = time.Second
	// replicasPerReportMax bounds the replicas in one report.
	replicasPerReportMax = 1000
)

// runDirAssignmentReporter reports each replica's log directory to the controller when it changes.
func (m *Manager) runDirAssignmentReporter() {
	tick := time.NewTicker(reportDirsEvery)
	defer tick.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-tick.C:
		case <-m.assignNow:
		}
		if m.cfg.Assign == nil || m.epoch.Load() < 0 || !m.dirReportDue.Swap(false) {
			continue
		}
		wrong, incomplete := m.unreportedDirs()
		if len(wrong) == 0 {
			continue
		}
		ctx, cancel := context.WithTimeout(m.ctx, retentionStepTimeout)
		err := m.cfg.Assign(ctx, wrong, incomplete)
		cancel()
		if err != nil && m.ctx.Err() == nil {
			m.cfg.Logger.Warn("the controller was not told where replicas are; trying again",
				"replicas", len(wrong), "err", err)
		}
		m.dirReportDue.Store(true) // check again until every directory is reported
	}
}

// reportDirsNow makes runDirAssignmentReporter report to the controller immediately.
func (m *Manager) reportDirsNow() {
	m.dirReportDue.Store(true)
	chans.Signal(m.assignNow)
}

func (m *Manager) unreportedDirs() (wrong map[cluster.TopicPartition]cluster.DirectoryID, incomplete []cluster.TopicPartition) {
	img := m.cfg.Watch.Image()
	wrong = map[cluster.TopicPartition]cluster.DirectoryID{}
	for tp, r := range m.hosted.all() {
		switch _, p, ok := img.Partition(tp); {
		case !ok || r.dir.Unlisted != nil || !slices.Contains(p.Replicas, m.self):
		case r.hasUnreportedDataLoss(m.self, p):
			wrong[tp], incomplete = cluster.LostDirectory, append(incomplete, tp)
		case p.Dir(m.self) != r.reportedDir(p):
			wrong[tp] = r.reportedDir(p)
		}
		if len(wrong) == replicasPerReportMax {
			break
		}
	}
	return wrong, incomplete
}

// chooseDir picks the log directory for a new replica and increments its replica count. It prefers the directory
// assigned by the controller, then the uncordoned directory with the fewest replicas. An assigned directory that is no
// longer in log.dirs is still returned, so that a replica it may hold is not created twice. It returns nil if all
// directories have failed.
func (m *Manager) chooseDir(p *image.Partition) *dir {
	placed := p.Dir(m.self)
	for _, known := range m.absent {
		if known.ID == placed {
			known.replicas.Add(1)
			return known
		}
	}
	var best *dir
	for _, d := range m.dirs {
		if d.offlineErr() != nil {
			continue
		}
		if d.ID == placed {
			best = d
			break
		}
		if best == nil || m.isBetterDir(d, best) {
			best = d
		}
	}
	if best != nil {
		best.replicas.Add(1)
	}
	return best
}

// UnlistedDirErrors has the cause and the remedy for each directory that has left log.dirs with replicas in it.
func (m *Manager) UnlistedDirErrors() (errs []error) {
	for _, d := range m.absent {
		if d.replicas.Load() > 0 {
			errs = append(errs, d.Unlisted)
		}
	}
	return errs
}

// ReplicaSize is the size of a replica, or of a future replica, in one log directory.
type ReplicaSize struct {
	Topic     string
	Partition int32
	Bytes     int64 // on the local disk
	Lag       int64 // offsets that a copy is behind; 0 for a replica
	Future    bool  // the destination copy of a move between directories
}

// DirSizes is one log directory with the sizes of its replicas.
type DirSizes struct {
	Path                    string // absolute
	Offline                 error  // why the directory is offline, or nil
	Cordoned                bool
	TotalBytes, UsableBytes int64 // of the file system
	Replicas                []ReplicaSize
}

// DirSizes describes every log directory.
func (m *Manager) DirSizes() []DirSizes {
	copies := m.Moves.activeMoves()
	var out []DirSizes
	for _, d := range m.dirs {
		s := DirSizes{
			Path:        logdir.AbsolutePath(d.Path),
			Offline:     d.offlineErr(),
			Cordoned:    m.settings.isCordoned(d),
			TotalBytes:  -1,
			UsableBytes: -1,
		}
		if s.Offline == nil {
			if usage, err := m.Space.measure(d); err != nil {
				s.Offline = err
			} else {
				s.TotalBytes, s.UsableBytes = usage.TotalBytes, usage.FreeBytes
			}
		}
		if s.Offline == nil {
			for tp, r := range m.hosted.all() {
				if mv := copies[tp]; mv != nil && mv.to == d && r.dir != d && r.p != nil {
					if log := mv.copy.Load(); log != nil {
						s.Replicas = append(s.Replicas, ReplicaSize{
							r.Key.Topic, r.Key.Partition, log.Bytes(), max(0, int64(r.p.LogEndOffset()-log.EndOffset())), true,
						})
					}
				}
				if r.dir == d && r.p != nil {
					s.Replicas = append(s.Replicas, ReplicaSize{
						Topic:     r.Key.Topic,
						Partition: r.Key.Partition,
						Bytes:     r.p.LocalBytes(),
					})
				}
			}
			slices.SortFunc(s.Replicas, func(a, b ReplicaSize) int {
				return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
			})
		}
		out = append(out, s)
	}
	return out
}
