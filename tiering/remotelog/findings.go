package remotelog

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// Finding is an object that `tier verify`, another task or another broker found bad.
type Finding struct {
	Key string `json:"key"`
	// Partition has a zero topic for a snapshot and for group offsets.
	Partition cluster.TopicPartition `json:"partition"`
	// Segment is zero unless the object holds records.
	Segment cluster.SegmentID `json:"segment"`
	// Withheld says that the object may be intact, but cannot be read.
	Withheld bool   `json:"withheld,omitempty"`
	Problem  string `json:"problem"`
	// Remedy, if set, replaces the usual advice.
	Remedy string `json:"remedy,omitempty"`
}

// VerifyResult is the result of `tier verify`. All objects in its scope, except those in Bad, are intact or no longer
// in use.
type VerifyResult struct {
	// The result covers the whole store if WholeStore is set, or else the objects of Topics and Keys.
	WholeStore bool              `json:"wholeStore,omitempty"`
	Topics     []cluster.TopicID `json:"topics,omitempty"`
	Keys       []string          `json:"keys,omitempty"`
	// Took is the time since the verification began. Damage that was found after that start stays recorded.
	Took time.Duration `json:"took"`
	Bad  []Finding     `json:"bad,omitempty"`
}

// An object reported as bad is rechecked after a tenth of the time since the report, clamped to these bounds.
const (
	recheckIntervalMin = 2 * time.Second
	recheckIntervalMax = 10 * time.Minute
)

// trackedFinding is a Finding with its recheck schedule. It blocks no read, as other parts of the
// object may be intact or cached. So a good read does not clear it, but triggers a recheck (R12).
type trackedFinding struct {
	Finding
	segment    catalog.Segment
	noted, due time.Time
	recheck    bool // the finding is unconfirmed, or a read has succeeded since the last check
}

// RecordFinding logs and remembers what a verification on this broker has found.
func (l *Log) RecordFinding(f Finding) {
	l.counts.badObjects.Add(1)
	if o, inUse := l.badObjectOf(f); inUse && l.bad.addFinding(f, o.Segment, false) {
		l.cfg.Logger.Error("a verification has found a bad object", "key", f.Key, "error", o.Err, "remedy", o.Remedy())
	}
}

// ApplyVerifyResult records the objects that a verification found bad, and clears earlier failures of the objects it
// found intact.
func (l *Log) ApplyVerifyResult(v VerifyResult) {
	began := time.Now().Add(-v.Took)
	bad := map[string]bool{}
	topics := map[cluster.TopicID]bool{}
	for _, f := range v.Bad {
		bad[f.Key] = true
	}
	for _, id := range v.Topics {
		topics[id] = true
	}
	repaired := func(key string, topic cluster.TopicID, noted time.Time) bool {
		return !bad[key] && !noted.After(began) && (v.WholeStore || topics[topic] || slices.Contains(v.Keys, key))
	}
	l.bad.mu.Lock()
	maps.DeleteFunc(l.bad.objects, func(_ cluster.SegmentID, o BadObject) bool {
		return repaired(o.Key, o.Partition.Topic, o.failedAt)
	})
	maps.DeleteFunc(l.bad.findings, func(key string, f *trackedFinding) bool {
		return repaired(key, f.Partition.Topic, f.noted)
	})
	l.bad.mu.Unlock()
	for _, f := range v.Bad {
		if o, inUse := l.badObjectOf(f); inUse {
			l.bad.addFinding(f, o.Segment, false)
		}
	}
}

// FindingsToRecheck returns the bad objects that should be verified again now. A segment object is rechecked only after
// a successful read. Other objects are never read by consumers, so they are rechecked periodically.
func (l *Log) FindingsToRecheck() (due []Finding) {
	l.bad.mu.Lock()
	defer l.bad.mu.Unlock()
	now := time.Now()
	for _, f := range l.bad.findings {
		if (f.recheck || f.Segment == cluster.SegmentID{}) && !now.Before(f.due) {
			f.recheck, f.due = false, now.Add(min(max(now.Sub(f.noted)/10, recheckIntervalMin), recheckIntervalMax))
			due = append(due, f.Finding)
		}
	}
	return due
}

// RecheckLater makes FindingsToRecheck return a finding again, because its check has failed without a result.
func (l *Log) RecheckLater(key string) {
	l.bad.mu.Lock()
	defer l.bad.mu.Unlock()
	if f := l.bad.findings[key]; f != nil {
		f.recheck = true
	}
}

// badObjectOf converts a Finding to a BadObject. It returns false if the object's segment is no longer live.
func (l *Log) badObjectOf(f Finding) (BadObject, bool) {
	o := BadObject{Key: f.Key, Partition: f.Partition, Err: errors.New(f.Problem), withheld: f.Withheld, verified: true}
	o.remedy = f.Remedy
	if f.Segment == (cluster.SegmentID{}) {
		return o, true
	}
	seg, ok, err := l.cfg.Catalog.Find(f.Partition, f.Segment)
	o.Segment, o.onlyCompacted = seg, l.onlyCompacted(f.Partition.Topic)
	o.wholeLogs = l.keepsWholeLogs(f.Partition.Topic)
	return o, err != nil || (ok && seg.State == catalog.Live)
}

// liveFindings returns the findings whose objects are still in use, and forgets the others.
func (l *Log) liveFindings() (all []BadObject) {
	var findings []Finding
	l.bad.mu.Lock()
	for _, f := range l.bad.findings {
		findings = append(findings, f.Finding)
	}
	l.bad.mu.Unlock()
	for _, f := range findings {
		if o, inUse := l.badObjectOf(f); inUse {
			all = append(all, o)
			continue
		}
		l.bad.mu.Lock()
		delete(l.bad.findings, f.Key)
		l.bad.unrepairable.Delete(f.Segment)
		l.bad.mu.Unlock()
	}
	return all
}

// addFinding records a bad object and reports whether it is new. An unconfirmed report never replaces known damage.
// When the list is full, the most recently uploaded objects are kept, because they may still have a local copy.
func (b *badObjects) addFinding(f Finding, seg catalog.Segment, unconfirmed bool) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.findings == nil {
		b.findings = map[string]*trackedFinding{}
	}
	before, known := b.findings[f.Key]
	if known && !before.Withheld && (unconfirmed || f.Withheld) {
		return false
	}
	if !known && len(b.findings) >= MaxBadObjects {
		oldest := slices.MinFunc(slices.Collect(maps.Values(b.findings)), func(a, b *trackedFinding) int {
			return cmp.Compare(a.segment.UploadedMs, b.segment.UploadedMs)
		})
		if oldest.segment.UploadedMs >= seg.UploadedMs {
			return false
		}
		delete(b.findings, oldest.Key)
	}
	b.findings[f.Key] = &trackedFinding{Finding: f, segment: seg, noted: time.Now(), recheck: unconfirmed}
	return !known
}
