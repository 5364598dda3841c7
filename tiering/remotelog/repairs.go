package remotelog

import (
	"cmp"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// Finding converts the bad object to the form that brokers exchange.
func (b BadObject) Finding() Finding {
	return Finding{
		Key:       b.Key,
		Partition: b.Partition,
		Segment:   b.Segment.ID,
		Withheld:  b.withheld,
		Problem:   b.Err.Error(),
	}
}

// ReportBadObject records an object that another task has found damaged or missing.
func (l *Log) ReportBadObject(tp cluster.TopicPartition, seg catalog.Segment, err error) {
	if seg.State == catalog.Live {
		l.AddUnconfirmedFindings([]Finding{{Key: seg.Key, Partition: tp, Segment: seg.ID, Problem: err.Error()}})
	}
}

// AddUnconfirmedFindings records findings that may be out of date, and schedules a recheck of the new ones.
func (l *Log) AddUnconfirmedFindings(findings []Finding) {
	for _, f := range findings {
		if o, inUse := l.badObjectOf(f); inUse {
			f.Key = cmp.Or(o.Segment.Key, f.Key) // the store may have moved
			l.bad.addFinding(f, o.Segment, true)
		}
	}
}

// DamagedOrMissing returns the bad objects of every kind, except those that the store only refused or failed to send.
func (l *Log) DamagedOrMissing() []BadObject {
	return slices.DeleteFunc(l.BadObjects(), func(o BadObject) bool { return o.withheld })
}

// Repairable returns the damaged and missing objects that a replica's log could replace.
func (l *Log) Repairable() []BadObject {
	return slices.DeleteFunc(l.DamagedOrMissing(), func(o BadObject) bool { return !o.Segment.Repairable() })
}

// damaged returns a partition's damaged and missing segments. They may no longer be live.
func (b *badObjects) damaged(tp cluster.TopicPartition) (all []catalog.Segment) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, o := range b.objects {
		if o.Partition == tp && !o.withheld {
			all = append(all, o.Segment)
		}
	}
	for _, f := range b.findings {
		if f.Partition == tp && !f.Withheld && f.segment.State == catalog.Live {
			all = append(all, f.segment)
		}
	}
	return all
}

// Damage implements partition.RemoteLog. It returns an error that names a damaged or missing object of the partition.
func (l *Log) Damage(tp cluster.TopicPartition) error {
	for _, s := range l.bad.damaged(tp) {
		if _, inUse := l.badObjectOf(Finding{Partition: tp, Segment: s.ID}); inUse {
			return fmt.Errorf("the object %q with offsets %d to %d is damaged or missing; see `strandline tier status`",
				s.Key, s.Base, s.End-1)
		}
	}
	return nil
}

// SetUnrepairable records whether this broker's replica has proved unable to repair a segment.
func (l *Log) SetUnrepairable(id cluster.SegmentID, unrepairable bool) {
	l.bad.unrepairable.Store(id, unrepairable)
}

// Repairing implements partition.RemoteLog.
func (l *Log) Repairing(tp cluster.TopicPartition, from, to cluster.Offset) bool {
	return slices.ContainsFunc(l.bad.damaged(tp), func(s catalog.Segment) bool {
		stored, _ := l.bad.unrepairable.Load(s.ID)
		cannot, _ := stored.(bool)
		return s.Repairable() && from < s.End && s.End <= to && !cannot
	})
}
