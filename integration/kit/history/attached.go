package history

import (
	"slices"
	"strings"
)

// Object is a segment's object in the list of a manifest or a catalog.
type Object struct {
	ID     string `json:"id"`
	Offset int64  `json:"o"`
	End    int64  `json:"end"`
}

// ObjectsFrom returns the event's objects that end after an offset.
func (e Event) ObjectsFrom(offset int64) []Object {
	return slices.DeleteFunc(slices.Clone(e.Objects), func(o Object) bool { return o.End <= offset })
}

// uploadedOffset is what the source's objects have had at one offset.
type uploadedOffset struct {
	// record is nil if compaction had removed it before any manifest listed the offset.
	record *Record
	// removed is set once an object covers the offset and lacks the record.
	removed bool
}

// attachment replays the history of a partition that is attached to another cluster's store. That store is the only
// truth, because the source loses what it has not uploaded.
type attachment struct {
	*checker
	offsets   map[int64]uploadedOffset
	manifests []Event
	start     int64 // the highest of any manifest
	adopted   *Event
	frozen    *Event
	// shown has the transactions that a read_committed consumer has got from this partition.
	shown map[int32]bool
}

func (c *checker) isAttached() bool { return len(c.of(Listed)) > 0 }

func (c *checker) checkAttached() {
	a := &attachment{checker: c, offsets: map[int64]uploadedOffset{}, shown: map[int32]bool{}}
	for _, e := range c.of(ReadCommitted) {
		for _, r := range e.Records {
			a.shown[r.Txn] = true
		}
	}
	for _, e := range c.events {
		a.apply(e)
	}
	c.checkLeaders()
	c.checkRising(WatermarkRises, Watermark, Latest)
	c.checkRising(StableRises, Stable, LatestStable)
}

func (a *attachment) apply(e Event) {
	switch e.Kind {
	case Uploaded:
		a.addObject(e)
	case Listed:
		a.manifests = append(a.manifests, e)
		a.start = max(a.start, e.Offset)
	case Frozen:
		a.frozen = &e
	case Adopted:
		a.checkList(e)
		a.adopted = &e
	case Read, ReadCommitted:
		a.checkFetch(e)
	case OutOfRange:
		if e.Offset >= a.start {
			a.fail(NoReset, "offset %d is %s, but no manifest starts after %d", e.Offset, source(e), a.start)
		}
	case Restarted:
		if e.Offset > a.start {
			a.fail(NoGap, "the log starts at %d (%s), but no manifest starts after %d", e.Offset, source(e), a.start)
		}
	case Truncated:
		a.fail(NoReset, "a consumer at offset %d was told that its epoch ends at %d (%s)", e.Offset, e.End, source(e))
	case Acked, AckedByLeader, Deleted:
		a.fail(StaysReadOnly, "a client's change was accepted (%s)", source(e))
	case Replica:
		if len(e.Records) > 0 {
			a.fail(StaysReadOnly, "the files of node %d hold %v", e.Node, e.Records[0])
		}
	case Corrupt:
		a.fail(NothingInvented, "node %d: %s", e.Node, e.Text)
	default:
	}
}

func (a *attachment) addObject(e Event) {
	for offset := e.Offset; offset < e.End; offset++ {
		at := a.offsets[offset]
		switch i, has := search(e.Records, offset); {
		case !has:
			at.removed = true
		case at.record == nil:
			at.record = &e.Records[i]
		case *at.record != e.Records[i]:
			a.fail(OneContent, "the source's objects have %v and %v", *at.record, e.Records[i])
		}
		a.offsets[offset] = at
	}
}

// checkList requires that the catalog lists one manifest's objects. No change in a simulation needs several commands.
func (a *attachment) checkList(e Event) {
	matches := func(m Event) bool {
		inTime := a.frozen == nil || !m.Asked.After(a.frozen.Asked)
		return inTime && m.Offset <= e.Offset && slices.Equal(m.ObjectsFrom(e.Offset), e.Objects)
	}
	if e.Offset > a.start || !slices.ContainsFunc(a.manifests, matches) {
		a.fail(ListsOneManifest, "no manifest has [%d, %d) in the objects %v (%s)", e.Offset, e.End, e.Objects, source(e))
	}
	if before := a.adopted; before != nil && (e.Offset < before.Offset || e.End < before.End) {
		a.fail(ListsOneManifest, "[%d, %d) follows [%d, %d) (%s)", e.Offset, e.End, before.Offset, before.End, source(e))
	}
	if a.frozen == nil {
		return
	}
	if a.adopted != nil {
		a.fail(StaysFrozen, "the list of objects has changed (%s)", source(e))
	}
	for _, m := range a.manifests {
		if m.At.Before(a.frozen.Asked) && m.End > e.End {
			a.fail(StaysFrozen, "the view ends at %d, but the store had the offsets up to %d by its time", e.End, m.End)
		}
	}
}

func (a *attachment) checkFetch(e Event) {
	for i := 1; i < len(e.Records); i++ {
		if e.Records[i].Offset <= e.Records[i-1].Offset {
			a.fail(NoDuplicate, "%s has %v after %v", source(e), e.Records[i], e.Records[i-1])
			return
		}
	}
	for offset := e.Offset; offset < e.End; offset++ {
		at, listed := a.offsets[offset]
		switch i, served := search(e.Records, offset); {
		case !listed:
			a.fail(NoGap, "%s passes offset %d, which no manifest has listed", source(e), offset)
		case served && (at.record == nil || *at.record != e.Records[i]):
			a.fail(OneContent, "%s has %v, but the source has uploaded %v", source(e), e.Records[i], at.record)
		case served && e.Kind == ReadCommitted && a.neverCommits(at.record.Txn):
			a.fail(Atomic, "%s shows %v, which was not committed", source(e), at.record)
		case !served && !at.removed && (e.Kind == Read || a.isCommitted(*at.record)):
			a.fail(NoGap, "%s skips %v, which no rewrite has removed", source(e), at.record)
		}
	}
}

func (a *attachment) neverCommits(txn int32) bool {
	return txn != 0 && (a.ledger[txn].aborted || a.ledger[txn].commitSent.IsZero())
}

func (a *attachment) isCommitted(r Record) bool {
	return (a.ledger.counts(r) && !a.isAbortedByRecovery(r)) || (r.Marker == "" && a.shown[r.Txn])
}

// isAbortedByRecovery reports whether a later leader epoch has aborted a record's transaction. A recovery of the source
// does that if the journal ends before the commit marker, whatever the producer was told.
func (a *attachment) isAbortedByRecovery(r Record) bool {
	for offset := r.Offset + 1; r.Txn != 0; offset++ {
		at, listed := a.offsets[offset]
		if !listed {
			break
		}
		if next := at.record; next != nil && next.Marker != "" && next.ProducerID == r.ProducerID {
			return next.Epoch > r.Epoch && strings.HasPrefix(next.Marker, "ABORT")
		}
	}
	return false
}

// AttachWork counts the changes that followed partitions have taken from their source.
type AttachWork struct {
	// Steps counts all changes, Expiries those that moved the log start, and Swaps those that replaced an object.
	Steps, Expiries, Swaps int
}

// Add adds other to w.
func (w *AttachWork) Add(other AttachWork) {
	w.Steps += other.Steps
	w.Expiries += other.Expiries
	w.Swaps += other.Swaps
}

func (c *checker) attachWork() (w AttachWork) {
	lists := c.of(Adopted)
	for i := 1; i < len(lists); i++ {
		before, after := lists[i-1], lists[i]
		w.Steps++
		if after.Offset > before.Offset {
			w.Expiries++
		}
		if slices.ContainsFunc(before.ObjectsFrom(after.Offset), func(o Object) bool {
			return !slices.Contains(after.Objects, o)
		}) {
			w.Swaps++
		}
	}
	return w
}
