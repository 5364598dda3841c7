package timeline

import (
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// History dates the records of one or more partitions. Times are in Unix ms, and 0 means that there is no such record.
type History struct {
	OldestLocalMs      int64 `json:"oldestLocalMs,omitempty"`
	OldestRemoteOnlyMs int64 `json:"oldestRemoteOnlyMs,omitempty"`
	NewestRemoteOnlyMs int64 `json:"newestRemoteOnlyMs,omitempty"`
	// OldestBoundMs is from objects whose oldest readable record is not known. None of theirs is older.
	OldestBoundMs int64 `json:"oldestBoundMs,omitempty"`
	// MayBeOlder says that some records have no known bound, so one may be older than all these times.
	MayBeOlder      bool  `json:"mayBeOlder,omitempty"`
	RemoteOnlyBytes int64 `json:"remoteOnlyBytes,omitempty"`
}

// Add adds other records.
func (h *History) Add(more History) {
	h.OldestLocalMs = earlier(h.OldestLocalMs, more.OldestLocalMs)
	h.OldestRemoteOnlyMs = earlier(h.OldestRemoteOnlyMs, more.OldestRemoteOnlyMs)
	h.NewestRemoteOnlyMs = max(h.NewestRemoteOnlyMs, more.NewestRemoteOnlyMs)
	h.OldestBoundMs = earlier(h.OldestBoundMs, more.OldestBoundMs)
	h.MayBeOlder = h.MayBeOlder || more.MayBeOlder
	h.RemoteOnlyBytes += more.RemoteOnlyBytes
}

// Report returns h as users see it.
func (h History) Report() report.History {
	certain := earlier(h.OldestLocalMs, h.OldestRemoteOnlyMs)
	out := report.History{
		OldestMs:        earlier(certain, h.OldestBoundMs),
		OldestOrEarlier: h.MayBeOlder,
		RemoteOnlyBytes: &h.RemoteOnlyBytes,
	}
	if out.OldestMs != certain {
		out.OldestOrLater = true
		out.OldestAtLatestMs = certain
	}
	if h.OldestLocalMs != 0 { // history that was just loaded is on the disks, though newer records have left them
		out.OnDisksSinceMs = max(h.OldestLocalMs, h.NewestRemoteOnlyMs)
	}
	return out
}

// History dates the partition's readable records.
func (t *Timeline) History(src Source, budget *Budget) (History, error) {
	if src.Status.LogStartOffset >= src.Status.HighWatermark {
		return History{}, nil
	}
	diskStart, err := src.diskStart()
	if err != nil {
		return History{}, err
	}
	tier, err := t.historyOfTier(src, diskStart, budget)
	if err != nil {
		return History{}, err
	}
	h, err := t.historyOfDisk(src, diskStart, tier.datedEnd(), budget)
	h.Add(tier.History)
	h.Add(t.historyOfTrimmed(src, tier))
	return h, err
}

// historyOfTrimmed dates the rest of the object in which the log starts, if only the store has it. The catalog bounds
// those records by the deleted ones, so a topic that was trimmed to a date would seem to go back further.
func (t *Timeline) historyOfTrimmed(src Source, tier tierHistory) History {
	object := tier.trimmed
	if object.objects == 0 {
		return History{}
	}
	t.trimmed = findSample([]sample{t.trimmed}, sampleKey{from: tier.basis.logStart, version: tier.basis.generation})
	t.trimmed.scan(src, object.end)
	h := History{OldestRemoteOnlyMs: t.trimmed.oldestMs}
	if t.trimmed.next < object.end || t.trimmed.oldestMs == 0 {
		h.OldestBoundMs = earlier(object.oldestMs, object.boundMs)
		h.MayBeOlder = object.unbounded
	}
	return h
}

// diskStart returns the offset from which reads need no store.
func (src Source) diskStart() (cluster.Offset, error) {
	start := src.Status.LogStartOffset
	if !src.Status.ReadsNeedStore {
		return start, nil
	}
	first, err := src.Log.FindFirstRecord(start)
	return max(start, first.TierEnd), err
}

// tierHistory is the tier's part of a History, with all that it depends on.
type tierHistory struct {
	History
	basis tierBasis
	// trimmed is the object in which the log starts, if the disk lacks that start. History does not date its oldest
	// record.
	trimmed run
	// leavesDoubt says that an object whose records are on the disk too does not date its oldest one.
	leavesDoubt bool
}

// datedEnd returns the offset below which the objects date the records on the disk.
func (h *tierHistory) datedEnd() cluster.Offset {
	if h.leavesDoubt {
		return 0
	}
	return h.basis.remoteEnd
}

type tierBasis struct {
	logStart, diskStart, remoteEnd cluster.Offset
	generation                     int64
}

func basisOf(sum catalog.Summary, logStart, diskStart cluster.Offset) tierBasis {
	return tierBasis{max(logStart, sum.LogStart), diskStart, sum.RemoteEnd, sum.Generation}
}

func (t *Timeline) historyOfTier(src Source, diskStart cluster.Offset, budget *Budget) (tierHistory, error) {
	s := src.Status
	sum, _ := src.Catalog.Summary(s.Partition)
	if sum.Readable().LiveCount == 0 || (s.WholeLog && !s.ReadsNeedStore) { // a backup may have what compaction removed
		return tierHistory{}, nil
	}
	if t.tier.basis == basisOf(sum, s.LogStartOffset, diskStart) {
		return t.tier, nil
	}
	err := t.readTier(src, budget, func(view tierView) error {
		fresh := tierHistory{basis: basisOf(view.sum, s.LogStartOffset, diskStart)}
		if err := view.walk(fresh.take); err != nil {
			return err
		}
		t.tier = fresh
		return nil
	})
	return t.tier, err
}

func (h *tierHistory) take(r run) bool {
	logStart, diskStart := h.basis.logStart, h.basis.diskStart
	contains := func(o cluster.Offset) bool { return r.base < o && o < r.end }
	if r.objects > 1 && (contains(logStart) || contains(diskStart)) {
		return false
	}
	switch {
	case r.end <= logStart:
	case contains(logStart) && logStart < diskStart:
		h.trimmed = r
		h.Add(History{NewestRemoteOnlyMs: r.newestMs, RemoteOnlyBytes: r.objectBytes})
	case contains(logStart): // a trim may have deleted the oldest record
		h.leavesDoubt = true
	case r.base < diskStart:
		h.Add(History{
			OldestRemoteOnlyMs: r.oldestMs,
			OldestBoundMs:      r.boundMs,
			NewestRemoteOnlyMs: r.newestMs,
			MayBeOlder:         r.unbounded,
			RemoteOnlyBytes:    r.objectBytes,
		})
	default: // the disk tells more than a bound
		h.Add(History{OldestLocalMs: r.oldestMs})
		h.leavesDoubt = h.leavesDoubt || r.unbounded || r.boundMs != 0
	}
	return true
}
