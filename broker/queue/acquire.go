package queue

import (
	"cmp"
	"math"
	"time"

	"strandline/internal/cluster"
)

// roundingMax bounds how far acquiring a whole batch may exceed the limit of record locks.
// Each locked record can become a run, and the stored queue must fit one log record.
const roundingMax = 20_000

// Span is a range of offsets. End is exclusive.
type Span struct{ First, End cluster.Offset }

// Offer are the batches that the caller has read for a member to acquire, with the fetch's limits.
type Offer struct {
	// OffsetRange is the range that was read. Outside Batches, it has no record that a consumer may read.
	Span
	// Batches are in offset order. The first may begin before the range that was read.
	Batches []Span
	// MaxRecords is rounded up to the end of a batch, unless Exact is set.
	MaxRecords int64
	Exact      bool
	// Accompanied says that the response already has records of another partition.
	Accompanied bool
}

// Delivery is a range of acquired offsets.
type Delivery struct {
	Span
	// Count is 1 for the first delivery.
	Count int16
}

// Alone reports whether a delivery is a last attempt, which is sent without other records.
// That rule is off for a delivery limit of 2, where every retry is the last.
func (d Delivery) Alone(limit int16) bool { return limit > 2 && d.Count >= limit }

// Acquire locks the available candidate records for a member, in order. It marks the
// offsets without records that it passes as done.
func (q *Queue) Acquire(h Holder, o Offer, now time.Time) []Delivery {
	if o.First > q.end() { // the candidates were read for an earlier state of the queue
		return nil
	}
	defer q.tidy()
	t := taking{q: q, exact: o.Exact, accompanied: o.Accompanied, soft: o.MaxRecords, hard: math.MaxInt64, room: q.room()}
	if o.Exact {
		t.hard = o.MaxRecords
	}
	at, whole := o.First, true
	for _, b := range o.Batches {
		q.skip(at, b.First)
		if whole = t.taken < t.soft && t.take(max(at, b.First), b.End); !whole {
			break
		}
		at = b.End
	}
	if whole {
		q.skip(at, o.End)
	}
	for _, d := range t.deliveries {
		for r := range q.between(d.First, d.End) {
			r.status = status{deliveries: d.Count, held: true, holder: h, until: now.Add(q.Settings.LockDuration), company: t.taken}
		}
		if d.Count > 1 {
			q.Counts.Retries += int64(d.End - d.First)
		}
	}
	q.Counts.Delivered += t.taken
	return t.deliveries
}

// taking chooses the records of one Acquire.
type taking struct {
	q                  *Queue
	exact, accompanied bool
	// No new batch is begun after softLimit records, and no record is acquired after hardLimit.
	soft, hard int64
	room       int64
	taken      int64
	deliveries []Delivery
}

// take acquires the available offsets of one batch. It returns false if it hit a limit.
func (t *taking) take(first, end cluster.Offset) bool {
	q := t.q
	for i := q.find(first); i < len(q.runs) && q.runs[i].first < end; i++ {
		r := &q.runs[i]
		if !r.waiting() || !r.until.IsZero() {
			continue
		}
		if t.accompanied && (Delivery{Count: r.deliveries + 1}).Alone(q.Settings.DeliveryLimit) {
			return false
		}
		t.hard = min(t.hard, q.company(r))
		if !t.add(max(first, r.first), min(end, r.end), r.deliveries+1) {
			return false
		}
	}
	if first = max(first, q.end()); first >= end {
		return true
	}
	if t.room <= 0 {
		return false
	}
	if t.hard = min(t.hard, t.taken+t.room+roundingMax); t.exact {
		t.hard = min(t.hard, t.taken+t.room)
	}
	t.room -= int64(end - first)
	return t.add(first, end, 1)
}

// add acquires a range of offsets, and returns false if only a part fits the limits.
func (t *taking) add(first, end cluster.Offset, count int16) bool {
	n := min(int64(end-first), t.hard-t.taken)
	if n <= 0 {
		return false
	}
	to := first + cluster.Offset(n)
	t.taken += n
	t.q.extend(to)
	if last := len(t.deliveries) - 1; last >= 0 && t.deliveries[last].End == first && t.deliveries[last].Count == count {
		t.deliveries[last].End = to
	} else {
		t.deliveries = append(t.deliveries, Delivery{Span{first, to}, count})
	}
	return to == end
}

// company returns the most records that a delivery with this run may have. The size halves with each attempt from half
// the delivery limit on, so a record that crashes consumers has its last attempt alone.
func (q *Queue) company(r *run) int64 {
	switch limit := q.Settings.DeliveryLimit; {
	case r.deliveries < 2 || limit <= 2:
	case r.deliveries >= limit-1:
		return 1
	case r.deliveries >= (limit+1)/2:
		return max(cmp.Or(r.company, r.size())/2, 1)
	}
	return math.MaxInt64
}
