package replicas

import (
	"time"

	"strandline/broker/load"
	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// DirLoad is an online log directory with what its replicas carry.
type DirLoad struct {
	ID cluster.DirectoryID
	// Total and Free are those of the file system. Total is 0 until it has been measured.
	Total, Free int64
	Privileged  int64  // see disk.Usage
	Device      uint64 // see disk.Usage
	// Evictable is what a shortage would free: uploaded segments, and the folders of deleted replicas.
	Evictable int64
	// Reserved is the free space that clients and followers need to go on writing.
	Reserved int64
	Replicas []ReplicaLoad
}

// ReplicaLoad is what an online replica carries.
type ReplicaLoad struct {
	Replica          *partition.Partition
	Bytes, Evictable int64
	// Average covers the window, and Recent its last fifth.
	Average, Recent load.Average
}

func (m *Manager) loadWindow() time.Duration {
	return m.settings.layers(m.settings.image()).LoadWindow()
}

// Load describes the online log directories. It uses the last measurement of their space, because a disk may hang.
func (m *Manager) Load() (dirs []DirLoad, window time.Duration) {
	window = m.loadWindow()
	for _, d := range m.dirs {
		if d.offlineErr() != nil {
			continue
		}
		dir := DirLoad{
			ID:         d.ID,
			Total:      d.totalBytes.Load(),
			Free:       d.freeBytes.Load(),
			Privileged: d.privilegedBytes.Load(),
			Device:     d.device.Load(),
			Evictable:  d.deletedBytes.Load(),
			Reserved:   m.Space.reserve,
		}
		for _, r := range m.hosted.openReplicasIn(d) {
			if r.failure() != nil {
				continue
			}
			one := ReplicaLoad{
				Replica:   r.p,
				Bytes:     r.p.LocalBytes(),
				Evictable: m.Retention.evictableBytes(r),
				Average:   m.load.Average(&r.p.Traffic().Load, window),
				Recent:    m.load.Average(&r.p.Traffic().Load, window/5),
			}
			dir.Evictable += one.Evictable
			dir.Replicas = append(dir.Replicas, one)
		}
		dirs = append(dirs, dir)
	}
	return dirs, window
}

// evictableBytes sums the segments that a replica would give up in a shortage.
func (re *Retention) evictableBytes(r *replica) (bytes int64) {
	if r.p.LocalBytes() == 0 {
		return 0
	}
	plan, _ := re.plan(r, true)
	for _, removal := range plan.Removals {
		bytes += removal.Segment.Bytes
	}
	return bytes
}
