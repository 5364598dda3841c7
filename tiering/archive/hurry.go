package archive

import "strandline/internal/cluster"

// HurryReason says what waits for an upload.
type HurryReason int8

const (
	// HurryDue is for records that a deadline makes due, such as remote.copy.max.lag.ms.
	HurryDue HurryReason = iota
	// HurryFlush is for a flush. All uploads of the broker go at full speed.
	HurryFlush
	// HurryRetention is for records that retention waits to delete. They stay plain, and do not wait behind patient
	// uploads (A12).
	HurryRetention
	// HurryUrgent is for a client's deletion, or a full or low disk. It does what HurryFlush and HurryRetention do, and
	// keeps the other objects of the broker plain too.
	HurryUrgent
)

// Hurry wakes a partition, and has the sealed records below an offset uploaded despite remote.copy.lag.* and their
// expiry. A lower offset does not take back another caller's request. The effects on the whole broker last only a
// moment, so call it again and again while the reason lasts.
func (a *Archiver) Hurry(tp cluster.TopicPartition, below cluster.Offset, why HurryReason) {
	switch why {
	case HurryFlush:
		a.pacer.Lift()
	case HurryRetention:
		a.bypassCompression(tp, below)
	case HurryUrgent:
		if a.cfg.Compressor != nil {
			a.cfg.Compressor.Suspend()
		}
		a.bypassCompression(tp, below)
		a.pacer.Lift()
	}
	a.mu.Lock()
	a.urgent.Store(tp, max(below, a.expeditedUploadEndOffset(tp)))
	a.mu.Unlock()
	a.Wake(tp)
}

// bypassCompression keeps the records below an offset plain, and queues their partition before the patient uploads.
func (a *Archiver) bypassCompression(tp cluster.TopicPartition, below cluster.Offset) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t := a.taskLocked(tp)
	t.hurryBelow = max(t.hurryBelow, below)
	if !t.hurried {
		t.hurried = true
		a.queue.makePrompt(t)
		a.dispatchLocked()
	}
}

func (a *Archiver) expeditedUploadEndOffset(tp cluster.TopicPartition) cluster.Offset {
	stored, _ := a.urgent.Load(tp)
	below, _ := stored.(cluster.Offset)
	return below
}

func (a *Archiver) isHurried(t *partitionTask, from cluster.Offset) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return from < t.hurryBelow
}
