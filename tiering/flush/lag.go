package flush

import (
	"context"
	"hash/crc32"
	"math"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/metadata/config"
	"strandline/tiering/archive"
	"strandline/tiering/pace"
)

const (
	// sealSpread is the most by which sealLag shortens the lag, as a share of it.
	sealSpread = 0.1
	// largeSealLead is the least by which it does so for a large segment. The paced upload has that time.
	largeSealLead = sealSpread / 3
)

// UnsavedRecords describes a partition's records that are not in the object store yet.
type UnsavedRecords struct {
	// Records counts offsets, so it includes markers and aborted records.
	Records int64
	// Since is when the local segment with the first unsaved record was begun, or the journal last had all records.
	Since time.Time
}

// uploadedEndOffset returns the offset below which every record has been uploaded or deleted.
func uploadedEndOffset(s *partition.Status) cluster.Offset {
	return max(s.RemoteEndOffset, s.LogStartOffset)
}

// UnsavedRecords returns the records of a partition that would be lost if all disks were lost now. They reach to the log
// end offset, because acks=1 acknowledges records above the high watermark.
func (f *Flusher) UnsavedRecords(s *partition.Status) UnsavedRecords {
	return f.lessJournaled(s, f.unsavedBelow(s, s.LogEndOffset), s.LogEndOffset)
}

// lessJournaled takes what the journal has from the records below end that are in no segment object.
func (f *Flusher) lessJournaled(s *partition.Status, e UnsavedRecords, end cluster.Offset) UnsavedRecords {
	saved, since, ok := f.cfg.Journaled(s)
	if !ok {
		return e
	}
	e.Records = min(e.Records, int64(max(0, end-saved)))
	if e.Records == 0 {
		return UnsavedRecords{}
	}
	// The journal's time says nothing of records that wait for followers.
	if since.After(e.Since) && (saved < s.HighWatermark || s.HighWatermark == s.LogEndOffset) {
		e.Since = since
	}
	return e
}

// uploadableRecords returns the records below the last stable offset that are in no segment object. Sealing and the
// alert go by these, because no upload can save the others (I6).
func (f *Flusher) uploadableRecords(s *partition.Status) UnsavedRecords {
	return f.unsavedBelow(s, s.LastStableOffset)
}

func (f *Flusher) unsavedBelow(s *partition.Status, end cluster.Offset) UnsavedRecords {
	t, ok := f.cfg.Image().TopicByID(s.Partition.Topic)
	if !ok {
		return UnsavedRecords{}
	}
	return unsavedRecordsOf(s, end, time.UnixMilli(t.CreatedMs))
}

// unsavedRecordsOf describes a partition's records below end that are not uploaded yet. Since is never before
// topicCreated, because after a restart a segment's age comes from a producer's timestamp.
func unsavedRecordsOf(s *partition.Status, end cluster.Offset, topicCreated time.Time) UnsavedRecords {
	from := uploadedEndOffset(s)
	for _, segment := range s.Segments {
		if segment.Next > from && end > from {
			e := UnsavedRecords{Records: int64(end - from), Since: segment.Created}
			if e.Since.Before(topicCreated) {
				e.Since = topicCreated
			}
			return e
		}
	}
	return UnsavedRecords{}
}

// SealDeadline returns when remote.copy.max.lag.ms seals a partition's active segment at the latest, or zero.
func (f *Flusher) SealDeadline(s *partition.Status, settings config.Topic) time.Time {
	e := f.uploadableRecords(s)
	if e.Records == 0 || archive.UnboundedUploadLagReason(settings) != "" {
		return time.Time{}
	}
	return archive.LagDueAt(e.Since, sealLag(s.Partition, settings, firstUnsavedIsLarge(s)))
}

// firstUnsavedIsLarge reports whether the next segment to upload is large enough to be paced.
func firstUnsavedIsLarge(s *partition.Status) bool {
	for _, segment := range s.Segments {
		if segment.Next > uploadedEndOffset(s) {
			return segment.Bytes > pace.SmallBytes
		}
	}
	return false
}

// sealLag returns the lag by which a partition is sealed. A large or compressed segment gets a slightly shorter one,
// which differs between partitions. So those that began together drift apart, and do not all need the link or an
// encoder in the same second.
func sealLag(tp cluster.TopicPartition, s config.Topic, large bool) time.Duration {
	// Multiples of the golden ratio spread any number of partitions evenly.
	_, share := math.Modf((float64(crc32.ChecksumIEEE(tp.Topic[:])) + float64(tp.Partition)) * math.Phi)
	var lead float64
	switch {
	case large:
		lead = largeSealLead + share*(sealSpread-largeSealLead)
	case s.TierCompressed:
		lead = share * sealSpread
	}
	return s.TierCopyMaxLag - time.Duration(lead*float64(s.TierCopyMaxLag))
}

// leadership is the state used to enforce remote.copy.max.lag.ms for one partition during one leader epoch.
type leadership struct {
	epoch cluster.LeaderEpoch
	began time.Time
	// inherited is the log end offset when this leadership began.
	inherited cluster.Offset
}

// dueAt returns when a lag ends for the unsaved records from an offset on (F1).
func (l *leadership) dueAt(lag time.Duration, from cluster.Offset, since time.Time) time.Time {
	at := archive.LagDueAt(since, lag)
	if soon := l.began.Add(lag / archive.LagReserveDivisor); from < l.inherited && soon.Before(at) {
		return soon
	}
	return at
}

// lagStep is what a leader does to keep a partition within remote.copy.max.lag.ms.
type lagStep int

const (
	lagWait lagStep = iota
	lagSeal
	lagHurry
)

// nextStep decides about records that have been unsaved since a time, and returns when to decide again.
func (l *leadership) nextStep(s *partition.Status, settings config.Topic, since, now time.Time) (lagStep, time.Time) {
	from := uploadedEndOffset(s)
	// Until this time, the segment may still grow large.
	if at := l.dueAt(sealLag(s.Partition, settings, true), from, since); now.Before(at) {
		return lagWait, at
	}
	large := firstUnsavedIsLarge(s)
	lag := sealLag(s.Partition, settings, large)
	if large && s.PendingSegments > 0 {
		lag = settings.TierCopyMaxLag // the upload keeps its pace until the time is up
	}
	at := l.dueAt(lag, from, since)
	switch {
	case now.Before(at):
	case s.PendingSegments == 0:
		return lagSeal, at
	case s.PendingSegments > s.HeldSegments:
		// Upload the already sealed segment instead of rolling again, which would create thousands of segments in a
		// store outage.
		return lagHurry, at
	}
	return lagWait, at
}

// sealDueSegments seals and uploads the records that are about to exceed remote.copy.max.lag.ms.
func (f *Flusher) sealDueSegments(ctx context.Context) {
	f.cfg.Due.Visit(f.cfg.Now(), func(tp cluster.TopicPartition) time.Time {
		if r, ok := f.cfg.Replica(tp); ok && ctx.Err() == nil {
			epoch, leading := r.Leading()
			if settings := r.Settings(); leading && archive.UnboundedUploadLagReason(settings) == "" {
				return f.sealIfDue(r, epoch, settings)
			}
		}
		delete(f.leaderships, tp)
		return due.Never
	})
}

// sealIfDue seals and uploads a partition's unsaved records if they are due, and returns their due time.
func (f *Flusher) sealIfDue(r Replica, epoch cluster.LeaderEpoch, settings config.Topic) time.Time {
	tp, now := r.TopicPartition(), f.cfg.Now()
	if r.CheckWritable() != nil {
		delete(f.leaderships, tp)
		return due.Poll
	}
	s, t := r.Status(), f.leaderships[tp]
	if t == nil || t.epoch != epoch {
		t = &leadership{epoch: epoch, began: now, inherited: s.LogEndOffset}
		f.leaderships[tp] = t
	}
	e := f.uploadableRecords(&s)
	if e.Records == 0 {
		return due.Never
	}
	step, at := t.nextStep(&s, settings, e.Since, now)
	switch step {
	case lagSeal:
		_ = r.Roll() // the partition reports a failed disk, and the next round tries again
	case lagHurry:
		f.cfg.Archiver.Hurry(tp, uploadedEndOffset(&s)+1, archive.HurryDue)
	}
	return at
}
