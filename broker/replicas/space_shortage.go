package replicas

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/hold"
)

const (
	// testWriteInterval is how often a directory that refused a write is tested.
	testWriteInterval = time.Second
	// A test write of testWriteFiles files and testWriteBytes bytes must succeed before clients write again.
	testWriteFiles = 16
	testWriteBytes = 2 << 20
	// inodesReserved is the number of inodes kept free for checkpoint files, which must be written before records are
	// deleted.
	inodesReserved = 8
	// inodeRecheckEvery is how often a file system is tested again if it reports too few free
	// inodes but still creates files.
	inodeRecheckEvery = 10 * time.Second
	// diskFullIncidentWindow is how soon after a successful probe another refused write
	// counts as the same incident.
	diskFullIncidentWindow = 2 * time.Second
)

// recordNoSpace notes that the file system refused a write in the directory.
func (d *dir) recordNoSpace(err error) {
	d.room.quota.Store(errors.Is(err, syscall.EDQUOT))
	d.room.refused.Store(true)
	d.room.full.Store(true)
}

// shortage returns the reason why the directory counts as full.
func (d *dir) shortage() partition.DiskShortage {
	switch {
	case !d.room.refused.Load():
		return partition.BelowReserve
	case d.room.quota.Load():
		return partition.OverQuota
	case d.room.fewInodes.Load():
		return partition.NoInodes
	}
	return partition.NoFreeBytes
}

// diskShortageAdvice tells an operator how to end a shortage. It begins with the holds, because they are the likely
// cause, and names deletions last. It never advises to delete from a tiered topic: the broker has evicted what is
// uploaded, so a deletion would take the whole tier before it reached the disk.
func diskShortageAdvice(s partition.DiskShortage, holds []*hold.Hold, hasTieredReplicas bool) string {
	var steps []string
	for _, h := range holds {
		if h.Code == hold.StoreFails { // the store's error is long, and would bury the steps that follow
			h = new(*h)
			h.Reason = "the object store cannot be used"
		}
		steps = append(steps, h.String())
	}
	if hasTieredReplicas && len(holds) == 0 {
		steps = append(steps, "check in `strandline tier status` that the store works and uploads keep up")
	}
	steps = append(
		steps,
		"to make room, "+roomAdvice(s)+", cancel moves to this broker, or move replicas off this directory",
	)
	switch {
	case len(holds) > 0:
		steps = append(steps, "as a last resort, trim untiered topics")
	case hasTieredReplicas:
		steps = append(steps, "among untiered topics, you can also "+deletionAdvice)
	default:
		steps = append(steps, "you can also "+deletionAdvice)
	}
	if hasTieredReplicas {
		steps = append(steps, hold.TieredDeletionWarning)
	}
	return hold.Sentences(steps...)
}

const deletionAdvice = "delete topics or records, or lower retention.bytes or, of a compacted topic, " +
	"min.cleanable.dirty.ratio"

// roomAdvice names the ways to end a shortage that delete no record.
func roomAdvice(s partition.DiskShortage) string {
	switch s {
	case partition.OverQuota:
		return "raise the disk quota of the broker's user or of this directory"
	case partition.NoInodes:
		return "remove files from this file system (df -i counts them), raise segment.bytes"
	case partition.BelowReserve:
		return "grow the volume, lower disk.reserved.bytes, free space on this file system"
	default:
		return "grow the volume, free space on this file system"
	}
}

// probe makes a test write, if one is due, in a directory that refused a write or is low on inodes, and reports whether
// it succeeded. Free bytes alone do not prove that writes work, because the disk quota or the inodes may be exhausted.
func (s *Space) probe(d *dir, u disk.Usage, now time.Time) bool {
	h := &d.room
	if !h.refused.Load() && (!h.fewInodes.Load() || now.Sub(h.probed) < inodeRecheckEvery) {
		return false
	}
	if u.FreeBytes < h.resumeThreshold(u, s.reserve) || now.Sub(h.probed) < testWriteInterval {
		return false
	}
	if h.refused.Load() && h.loggedAt.IsZero() {
		return false // do not probe before the shortage has been logged
	}
	h.probed = now
	err := s.testWrite(d, u)
	if err != nil {
		s.handleDirError(d, err)
	}
	return err == nil
}

func (s *Space) testWrite(d *dir, u disk.Usage) error {
	bytes := int64(testWriteBytes)
	if s.keepsBallast && !d.ballast.Held() {
		bytes += ballastMaxBytes // clients must not use the space reserved for checkpoints
	}
	return disk.ProbeSpace(s.fs, d.Path, testWriteFiles, min(bytes, u.TotalBytes/16))
}

// DirStatus describes one log directory.
type DirStatus struct {
	Path      string
	ID        cluster.DirectoryID
	Offline   error // why the directory is offline, or nil
	FreeBytes int64 // as last measured
	Replicas  int
	// Full is why produce requests are refused, or "" if they are accepted.
	Full partition.DiskShortage
}

// DirStatuses describes the log directories.
func (s *Space) DirStatuses() []DirStatus {
	out := make([]DirStatus, 0, len(s.dirs))
	for _, d := range s.dirs {
		status := DirStatus{
			Path:      d.Path,
			ID:        d.ID,
			Offline:   d.offlineErr(),
			FreeBytes: d.freeBytes.Load(),
			Replicas:  int(d.replicas.Load()),
		}
		if status.Offline == nil && d.room.full.Load() {
			status.Full = d.shortage()
		}
		out = append(out, status)
	}
	return out
}

// Writable reports whether every working log directory takes produce requests,
// and gives a reason for each one that does not.
func (s *Space) Writable() (bool, []string) {
	var reasons []string
	for i, d := range s.DirStatuses() {
		if d.Full == "" {
			continue
		}
		reason := fmt.Sprintf("log directory %s is full, writes are refused: %v (%d bytes free, %d reserved)",
			d.Path, d.Full, d.FreeBytes, s.reserve)
		if d.Full == partition.BelowReserve && d.FreeBytes >= s.reserve {
			resumeAt := s.dirs[i].room.resumeThreshold(disk.Usage{}, s.reserve)
			reason = fmt.Sprintf("log directory %s is full, writes are refused: free disk space fell below "+
				"disk.reserved.bytes, and must reach %d bytes (%d bytes free, %d reserved)",
				d.Path, resumeAt, d.FreeBytes, s.reserve)
		}
		reasons = append(reasons, reason+s.dirs[i].keeperNote())
	}
	return len(reasons) == 0, reasons
}
