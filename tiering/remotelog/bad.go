package remotelog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// BadObject is an object that a reader or a verification could not read: it is damaged,
// missing, archived or denied, or the store failed.
type BadObject struct {
	Key string
	// Partition is zero for a backup object, and Segment for any object without records.
	Partition cluster.TopicPartition
	Segment   catalog.Segment
	Err       error
	// failedAt is when a read last failed, and retryAt is when the object may be read again.
	failedAt, retryAt time.Time
	// verified is set if the entry comes from a Finding, not from a failed fetch.
	verified bool
	// withheld is set if the store refused or failed the read, so the object itself may be intact.
	withheld bool
	// onlyCompacted is set if the topic's cleanup.policy lacks "delete", so DeleteRecords is not allowed.
	onlyCompacted bool
	// wholeLogs is set if the topic keeps whole logs.
	wholeLogs bool
	// attached is set if the object is another cluster's.
	attached bool
	// remedy is Finding.Remedy.
	remedy string
}

// damagePosition returns the byte position of the damage in the object, or -1 if it is unknown.
func (b BadObject) damagePosition() int64 {
	if c, ok := errors.AsType[*segmentobject.CorruptError](b.Err); ok {
		return c.Position
	}
	return -1
}

// IsPersistent reports whether the problem is lasting, as opposed to a refused or failed read that may succeed on
// retry.
func (b BadObject) IsPersistent() bool { return b.verified || !b.withheld }

// Remedy returns advice for the operator on how to deal with the bad object.
func (b BadObject) Remedy() string {
	if b.remedy != "" {
		return b.remedy
	}
	restore := "put the object back from a copy of the bucket; it is read again by itself, and `strandline tier verify` confirms that. "
	if b.Segment.Repairable() && !b.wholeLogs {
		restore = "a replica that still has its records uploads it again, or logs why it cannot, so start any stopped broker. Otherwise " + restore
	}
	if b.wholeLogs {
		restore = "the leader uploads its whole log again once every replica is in sync and has one, so start any stopped broker. Otherwise " + restore
	}
	restore += "Before you delete anything, check that the store is the right one, and that a directory's disk is mounted. "
	switch noRecords := b.Segment.ID == (cluster.SegmentID{}); {
	case noRecords && b.withheld:
		return "it holds no records, but a recovery may need it"
	case noRecords:
		return "it holds no records, but a recovery may need it. Put it back from a copy of the bucket, or run `strandline tier flush` and then `strandline tier verify`. " +
			"If a damaged object remains after that, delete it and repeat both"
	case b.withheld: // Err carries the store's own remedy
		return fmt.Sprintf("offsets %d to %d are served again as soon as the store hands this object out",
			b.Segment.Base, b.Segment.End-1)
	case b.attached:
		return fmt.Sprintf(
			"offsets %d to %d cannot be served. The object is the source's, which keeps what it no longer needs at most for its remote.recovery.window.ms. "+
				"If the source has both erased and trimmed records of the object, a branch gets the rest back by `strandline topic trim` "+
				"on this partition with the source's log start offset, which the broker's log names. "+
				"Otherwise consumers can seek to offset %d, or attach a new cluster to a later time or to a copy of the store",
			b.Segment.Base,
			b.Segment.End-1,
			b.Segment.End,
		)
	case b.onlyCompacted:
		return fmt.Sprintf(restore+
			"If there is no copy, offsets %d to %d are lost. To go on after them, set retention.ms=-1, retention.bytes=-1 and "+
			"cleanup.policy=compact,delete, and run `strandline topic trim` on this partition with offset %d. That also deletes every key whose latest value is below that offset",
			b.Segment.Base, b.Segment.End-1, b.Segment.End)
	}
	return fmt.Sprintf(restore+
		"If there is no copy, offsets %d to %d are lost once no broker's disk has them. Consumers can then seek to offset %d. "+
		"`strandline topic trim` on this partition with that offset does so for all, and also deletes every earlier record",
		b.Segment.Base, b.Segment.End-1, b.Segment.End)
}

const (
	// refusedReadBackoff is how long an object is not read again after the store refused to serve it. Without the
	// backoff, each consumer retry would cause a store request.
	refusedReadBackoff = time.Second
	// transientFailureTTL is how long a transient failure is reported if no read follows.
	transientFailureTTL = time.Minute
)

// isOutage reports whether a failed read says nothing about its object.
func isOutage(err error) bool { return objstore.IsRetriable(err) || objstore.IsCredentialsFault(err) }

// MaxBadObjects bounds each of the two lists of bad objects: those reported as a Finding, and those whose reads
// failed. When the second list is full, the entry with the earliest retry time is dropped.
const MaxBadObjects = 1000

// badObjects tracks the objects that failed a read or a verification, until they are
// read successfully.
type badObjects struct {
	mu       sync.Mutex
	objects  map[cluster.SegmentID]BadObject
	findings map[string]*trackedFinding // by key
	// unrepairable holds a bool by segment id; see SetUnrepairable.
	unrepairable sync.Map
}

// get returns an object's last error while its reads are backed off, and otherwise nil.
func (b *badObjects) get(id cluster.SegmentID) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if o, ok := b.objects[id]; ok && time.Now().Before(o.retryAt) {
		return o.Err
	}
	return nil
}

// add records a bad object, and reports whether it or its kind of failure is new.
func (b *badObjects) add(bad BadObject) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.objects == nil {
		b.objects = make(map[cluster.SegmentID]BadObject)
	}
	before, known := b.objects[bad.Segment.ID]
	if known && isOutage(bad.Err) && !isOutage(before.Err) {
		return false // an outage does not replace a lasting cause
	}
	bad.Key, bad.failedAt = bad.Segment.Key, time.Now()
	b.objects[bad.Segment.ID] = bad
	if len(b.objects) > MaxBadObjects {
		var first cluster.SegmentID
		for id, o := range b.objects {
			if f, ok := b.objects[first]; !ok || o.retryAt.Before(f.retryAt) {
				first = id
			}
		}
		delete(b.objects, first)
	}
	return !known || before.withheld != bad.withheld || objstore.IsRetriable(before.Err) != objstore.IsRetriable(bad.Err)
}

// clearAfterGoodRead forgets a bad object if its damage was in [from, to), which was just read intact.
func (b *badObjects) clearAfterGoodRead(id cluster.SegmentID, key string, from, to int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if f := b.findings[key]; f != nil {
		f.recheck = true
	}
	o, ok := b.objects[id]
	if at := o.damagePosition(); !ok || (at >= 0 && (at < from || at >= to)) {
		return false
	}
	delete(b.objects, id)
	return true
}

// clearWithheld forgets a bad object unless it is damaged or missing.
func (b *badObjects) clearWithheld(id cluster.SegmentID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.objects[id].withheld {
		return false
	}
	delete(b.objects, id)
	return true
}

func (b *badObjects) forget(id cluster.SegmentID) {
	b.mu.Lock()
	delete(b.objects, id)
	b.unrepairable.Delete(id)
	b.mu.Unlock()
}

func (b *badObjects) all() []BadObject {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]BadObject, 0, len(b.objects))
	for _, o := range b.objects {
		all = append(all, o)
	}
	return all
}

// recordReadError remembers and logs an object that could not be read. It returns err,
// with the object's key.
func (l *Log) recordReadError(tp cluster.TopicPartition, seg catalog.Segment, err error) error {
	short := errors.Is(err, io.ErrUnexpectedEOF) && !objstore.IsRetriable(err)
	if short && !errors.Is(err, segmentobject.ErrCorrupt) {
		err = fmt.Errorf("object %q is shorter than the catalog says: %w", seg.Key, err)
	}
	bad := short || errors.Is(err, segmentobject.ErrCorrupt) || errors.Is(err, ErrMissingObject) ||
		errors.Is(err, objstore.ErrRange)
	if err == nil || l.bad.get(seg.ID) != nil {
		return err
	}
	if !bad {
		l.recordUnavailable(tp, seg, err)
		return err
	}
	o := BadObject{Partition: tp, Segment: seg, Err: err, retryAt: time.Now().Add(l.cfg.BadObjectBackoff)}
	o.onlyCompacted, o.attached = l.onlyCompacted(tp.Topic), l.isAttached(tp.Topic)
	o.wholeLogs = l.keepsWholeLogs(tp.Topic)
	l.counts.badObjects.Add(1)
	if l.bad.add(o) {
		l.cfg.Logger.Error("a remote object is damaged or missing; what it holds is not served", "key", seg.Key,
			"topic", l.topicName(tp.Topic), "partition", tp.Partition, "base_offset", seg.Base, "end_offset", seg.End,
			"error", err, "remedy", o.Remedy())
	}
	return err
}

// recordUnavailable remembers and logs an object that the store refused or failed to send.
func (l *Log) recordUnavailable(tp cluster.TopicPartition, seg catalog.Segment, err error) {
	if !errors.As(err, new(*objstore.Error)) || errors.Is(err, context.Canceled) || errors.Is(err, objstore.ErrClosed) {
		return
	}
	o, log := BadObject{Partition: tp, Segment: seg, Err: err, retryAt: time.Now(), withheld: true}, l.cfg.Logger.Warn
	if !objstore.IsRetriable(err) {
		o.retryAt, log = o.retryAt.Add(min(refusedReadBackoff, l.cfg.BadObjectBackoff)), l.cfg.Logger.Error
	}
	if l.bad.add(o) {
		log("a remote object cannot be read; fetches of its records fail until it can", "key", seg.Key,
			"topic", l.topicName(tp.Topic), "partition", tp.Partition, "base_offset", seg.Base, "end_offset", seg.End,
			"error", err, "remedy", objstore.Remedy(err))
	}
}

// recordGoodRead records a range that was read and checked.
func (l *Log) recordGoodRead(seg catalog.Segment, from, to int64) {
	if l.bad.clearAfterGoodRead(seg.ID, seg.Key, from, to) {
		l.cfg.Logger.Info("a remote object can be read again", "key", seg.Key)
	}
}

// recordServed records that the store has sent some of an object. That ends a refusal, but says nothing of damage.
func (l *Log) recordServed(seg catalog.Segment) {
	l.RecheckLater(seg.Key)
	if l.bad.clearWithheld(seg.ID) {
		l.cfg.Logger.Info("a remote object can be read again", "key", seg.Key)
	}
}

// BadObjects returns the live objects whose last read failed and the objects reported as a Finding, sorted by key.
func (l *Log) BadObjects() []BadObject {
	all := slices.DeleteFunc(l.bad.all(), func(o BadObject) bool {
		seg, ok, err := l.cfg.Catalog.Find(o.Partition, o.Segment.ID)
		gone := (err == nil && (!ok || seg.State != catalog.Live)) ||
			(isOutage(o.Err) && time.Since(o.retryAt) > transientFailureTTL)
		if gone {
			l.bad.forget(o.Segment.ID)
		}
		return gone
	})
	all = append(l.liveFindings(), all...) // if a key appears twice, the finding wins over the reader's entry
	slices.SortStableFunc(all, func(a, b BadObject) int { return strings.Compare(a.Key, b.Key) })
	return slices.CompactFunc(all, func(a, b BadObject) bool { return a.Key == b.Key })
}
