package replicas

import (
	"time"

	"strandline/broker/load"
	"strandline/broker/partition"
	"strandline/internal/cluster"
)

// remeasureWait bounds Load's wait for the free space of a directory.
const remeasureWait = 100 * time.Millisecond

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

// Load describes the online log directories. For a disk that hangs, it uses the last measurement of its space.
func (m *Manager) Load() (dirs []DirLoad, window time.Duration) {
	window = m.loadWindow()
	for _, d := range m.dirs {
		if d.offlineErr() != nil {
			continue
		}
		dir := DirLoad{
			ID:         d.ID,
			Total:      d.totalBytes.Load(),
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
		// Measure after the replicas. Otherwise a plan would give away the room that a finished copy has just taken.
		m.Space.remeasure(d)
		dir.Free = d.freeBytes.Load()
		dirs = append(dirs, dir)
	}
	return dirs, window
}

// remeasure renews a directory's free bytes. A disk that hangs keeps at most one goroutine.
func (s *Space) remeasure(d *dir) {
	if d.room.remeasuring.Swap(true) {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer d.room.remeasuring.Store(false)
		if usage, err := s.fs.Usage(d.Path); err == nil { // housekeeping will get the same error and handle it
			d.freeBytes.Store(usage.FreeBytes)
		}
	}()
	select {
	case <-done:
	case <-time.After(remeasureWait):
	}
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
