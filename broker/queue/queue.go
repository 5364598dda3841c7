package queue

import (
	"iter"
	"slices"
	"sort"
	"time"

	"strandline/broker/group"
	"strandline/internal/backoff"
	"strandline/internal/cluster"
)

// Holder identifies a member that locks records, and the broker connection through which its session calls.
type Holder struct {
	Member string
	Via    uint64
}

// run is a range of offsets with one status. end is exclusive.
type run struct {
	first, end cluster.Offset
	status
}

type status struct {
	state      group.RunState
	deliveries int16
	// held and the fields below are not stored. A locked run has the state RunAvailable.
	held   bool
	holder Holder
	// until is the end of the lock or of the back-off, or zero.
	until time.Time
	// company is the size of the run's last delivery, or 0 if that is not known.
	company int64
}

var done = status{state: group.RunDone}

func (r *run) size() int64 { return int64(r.end - r.first) }

// waiting reports whether a run is unfinished and has no holder.
func (s *status) waiting() bool { return s.state == group.RunAvailable && !s.held }

func (s *status) dying() bool { return s.state == group.RunRejected || s.state == group.RunExhausted }

// Counts counts a queue's records by what happened to them.
type Counts struct {
	// Delivered includes Retries, the deliveries after a record's first.
	Delivered, Retries           int64
	Accepted, Released, Rejected int64
	// TimedOut counts the record locks that expired, or whose session closed, without an acknowledgement.
	TimedOut int64
	// Exhausted counts the records that used up their attempts.
	Exhausted   int64
	DeadLetters int64
	// Expired counts the offsets that the log start passed while they were unfinished.
	Expired int64
	// Dropped counts the rejected and exhausted records that got no dead letter.
	Dropped int64
}

// Add adds each counter of o to c.
func (c *Counts) Add(o Counts) {
	*c = Counts{
		c.Delivered + o.Delivered, c.Retries + o.Retries, c.Accepted + o.Accepted, c.Released + o.Released, c.Rejected + o.Rejected,
		c.TimedOut + o.TimedOut, c.Exhausted + o.Exhausted, c.DeadLetters + o.DeadLetters, c.Expired + o.Expired, c.Dropped + o.Dropped,
	}
}

// Queue is the delivery state of one share group for one partition. It is not safe for concurrent use.
type Queue struct {
	// Settings may be replaced at any time.
	Settings group.ShareSettings
	// Compacted says that a batch may have offsets without a record. Offsets that reach the delivery limit
	// then wait until the log is read, so that only real records count as dropped.
	Compacted bool
	// Counts counts records since the queue was loaded into memory.
	Counts Counts

	earlier Counts // the counts that the queue was loaded with
	start   cluster.Offset
	runs    []run
	version uint64
}

// New builds a queue from its stored form, which must have a start offset and pass Check.
func New(stored group.Queue, settings group.ShareSettings) *Queue {
	q := &Queue{Settings: settings, start: stored.Start, earlier: Counts{Retries: stored.Retries, DeadLetters: stored.DeadLetters, Expired: stored.Expired, Dropped: stored.Dropped}}
	for _, r := range stored.Runs {
		q.extend(r.First)
		q.runs = append(q.runs, run{r.First, r.Last + 1, status{state: r.State, deliveries: r.Deliveries}})
	}
	q.tidy()
	return q
}

// Trimmed returns a stored queue as a leader would load it, for display.
func Trimmed(stored group.Queue, logStart cluster.Offset) *Queue {
	q := New(stored, group.ShareSettings{})
	q.Trim(logStart)
	return q
}

// Stored returns the stored form, without its epochs and sequence.
func (q *Queue) Stored() group.Queue {
	total := q.earlier
	total.Add(q.Counts)
	stored := group.Queue{Start: q.start, Retries: total.Retries, DeadLetters: total.DeadLetters, Expired: total.Expired, Dropped: total.Dropped}
	for i := range q.runs {
		r := &q.runs[i]
		next := group.Run{First: r.first, Last: r.end - 1, State: r.state, Deliveries: r.deliveries}
		if r.held {
			next.Deliveries--
		}
		switch last := len(stored.Runs) - 1; {
		case next.State == group.RunAvailable && next.Deliveries == 0:
		case last >= 0 && stored.Runs[last] == group.Run{First: stored.Runs[last].First, Last: r.first - 1, State: next.State, Deliveries: next.Deliveries}:
			stored.Runs[last].Last = next.Last
		default:
			stored.Runs = append(stored.Runs, next)
		}
	}
	return stored
}

// Version is 0 after New, and rises with each change that must be saved.
func (q *Queue) Version() uint64 { return q.version }

// Start is the first unfinished offset.
func (q *Queue) Start() cluster.Offset { return q.start }

// Next returns the first offset that Acquire would deliver, or NoOffset if the limits allow none.
func (q *Queue) Next() cluster.Offset {
	for i := range q.runs {
		if r := &q.runs[i]; r.waiting() && r.until.IsZero() {
			return r.first
		}
	}
	if q.room() > 0 {
		return q.end()
	}
	return cluster.NoOffset
}

// room returns how many more records may be delivered for the first time. Finished records
// do not count against the limit, so a slow record does not block later ones.
func (q *Queue) room() int64 {
	if len(q.runs) >= 2*q.Settings.MaxRecordLocks {
		return 0
	}
	room := int64(q.Settings.MaxRecordLocks)
	for i := range q.runs {
		if r := &q.runs[i]; r.state == group.RunAvailable {
			room -= r.size()
		}
	}
	return room
}

// Deadline returns when Tick is due, or zero if no lock or back-off runs.
func (q *Queue) Deadline() (first time.Time) {
	for i := range q.runs {
		if until := q.runs[i].until; !until.IsZero() && (first.IsZero() || until.Before(first)) {
			first = until
		}
	}
	return first
}

// Tick ends the locks and back-offs that are due.
func (q *Queue) Tick(now time.Time) {
	for i := range q.runs {
		switch r := &q.runs[i]; {
		case r.until.IsZero() || r.until.After(now):
		case r.held:
			q.Counts.TimedOut += r.size()
			q.release(r, now)
		default:
			r.until = time.Time{}
		}
	}
	q.tidy()
}

// Leave releases a holder's records. An empty Member means all members with that CallerID.
func (q *Queue) Leave(h Holder, now time.Time) {
	for i := range q.runs {
		if r := &q.runs[i]; r.held && r.holder.Via == h.Via && (h.Member == "" || h.Member == r.holder.Member) {
			q.Counts.TimedOut += r.size()
			q.release(r, now)
		}
	}
	q.tidy()
}

// release unlocks a run after a failed delivery attempt.
func (q *Queue) release(r *run, now time.Time) {
	q.version++
	if r.deliveries >= q.Settings.DeliveryLimit {
		q.Counts.Exhausted += r.size()
		q.giveUp(r, group.RunExhausted)
		return
	}
	r.status = status{deliveries: r.deliveries, company: r.company}
	if s := &q.Settings; s.RetryBackoff > 0 {
		r.until = now.Add(backoff.Pause(int(r.deliveries)-1, s.RetryBackoff, max(s.RetryBackoff, s.RetryBackoffMax)))
	}
}

func (q *Queue) giveUp(r *run, cause group.RunState) {
	if r.status = (status{state: cause, deliveries: r.deliveries}); q.Settings.DeadLetterTopic == "" && (!q.Compacted || cause == group.RunRejected) {
		q.Counts.Dropped += r.size()
		r.status = done
	}
}

// Trim finishes the offsets below the log start. Locked records keep their locks, and
// pending dead letters are still written.
func (q *Queue) Trim(logStart cluster.Offset) {
	if logStart > q.start {
		q.Counts.Expired += q.skip(q.start, logStart)
		q.tidy()
	}
}

// skip marks the available offsets of a range as done, and returns their number.
func (q *Queue) skip(first, end cluster.Offset) (skipped int64) {
	for r := range q.between(first, end) {
		if r.waiting() {
			skipped += r.size()
			r.status = done
			q.version++
		}
	}
	return skipped
}

// Cut forgets the offsets from end on, because the log may have other records there now.
func (q *Queue) Cut(end cluster.Offset) {
	if end >= q.end() {
		return
	}
	q.version++
	if end <= q.start {
		q.start, q.runs = end, nil
		return
	}
	at := q.split(end)
	q.runs = q.runs[:at]
}

// Dying reports whether records wait for the dead-letter topic.
func (q *Queue) Dying() bool {
	return slices.ContainsFunc(q.runs, func(r run) bool { return r.dying() })
}

// StillDying returns the parts of saved runs that still wait for the dead-letter topic.
func (q *Queue) StillDying(saved []group.Run) (dying []group.Run) {
	for _, s := range saved {
		for i := q.find(s.First); i < len(q.runs) && q.runs[i].first <= s.Last; i++ {
			if r := &q.runs[i]; r.dying() {
				dying = append(dying, group.Run{First: max(r.first, s.First), Last: min(r.end-1, s.Last), State: r.state, Deliveries: r.deliveries})
			}
		}
	}
	return dying
}

// Bury finishes the records in a range that wait for the dead-letter topic. They count as dropped
// unless written is set.
func (q *Queue) Bury(first, end cluster.Offset, written bool) {
	if n := q.FinishDying(first, end); written {
		q.Counts.DeadLetters += n
	} else {
		q.Counts.Dropped += n
	}
}

// FinishDying finishes the offsets in a range that wait for the dead-letter topic, and
// returns their number. It leaves Counts alone, so it suits offsets without a record.
func (q *Queue) FinishDying(first, end cluster.Offset) (finished int64) {
	for r := range q.between(first, min(end, q.end())) {
		if r.dying() {
			finished += r.size()
			r.status = done
			q.version++
		}
	}
	q.tidy()
	return finished
}

// Holding describes the records that one member has locked.
type Holding struct {
	Records int64
	// First is the lowest offset, and Deadline the earliest end of a lock.
	First    cluster.Offset
	Deadline time.Time
}

// Summary describes a queue to operators.
type Summary struct {
	// Start is the oldest unfinished offset. End follows the last one that was delivered or skipped.
	Start, End cluster.Offset
	// Finished, Retrying and Dying count the offsets between Start and End that are done, that
	// wait for another attempt, and that wait for the dead-letter topic.
	Finished, Retrying, Dying int64
	// Held is keyed by member id.
	Held map[string]Holding
	// Retries, DeadLetters, Expired and Dropped are totals since the queue's creation; see Counts.
	Retries, DeadLetters, Expired, Dropped int64
}

// Summary returns the queue's offsets and record counts, for operators.
func (q *Queue) Summary() Summary {
	stored := q.Stored()
	s := Summary{Start: q.start, End: q.end(), Held: map[string]Holding{}, Retries: stored.Retries, DeadLetters: stored.DeadLetters, Expired: stored.Expired, Dropped: stored.Dropped}
	for _, r := range q.runs {
		switch {
		case r.held:
			h, known := s.Held[r.holder.Member]
			if !known {
				h.First = r.first
			}
			if !known || r.until.Before(h.Deadline) {
				h.Deadline = r.until
			}
			h.Records += r.size()
			s.Held[r.holder.Member] = h
		case r.dying():
			s.Dying += r.size()
		case r.state == group.RunDone:
			s.Finished += r.size()
		case r.deliveries > 0:
			s.Retrying += r.size()
		}
	}
	return s
}

func (q *Queue) end() cluster.Offset {
	if len(q.runs) == 0 {
		return q.start
	}
	return q.runs[len(q.runs)-1].end
}

// extend extends the list of runs so that it covers the offsets below to.
func (q *Queue) extend(to cluster.Offset) {
	if end := q.end(); to > end {
		q.runs = append(q.runs, run{first: end, end: to})
	}
}

// find returns the index of the first run that ends after an offset.
func (q *Queue) find(o cluster.Offset) int {
	return sort.Search(len(q.runs), func(i int) bool { return q.runs[i].end > o })
}

// split splits a run so that one begins at the offset, and returns that run's index.
func (q *Queue) split(o cluster.Offset) int {
	i := q.find(o)
	if i == len(q.runs) || q.runs[i].first >= o {
		return i
	}
	q.runs = slices.Insert(q.runs, i, q.runs[i])
	q.runs[i].end, q.runs[i+1].first = o, o
	return i + 1
}

// between yields runs that cover exactly the range, less offsets below the start offset. It
// splits runs, so call mergeRuns afterwards.
func (q *Queue) between(first, end cluster.Offset) iter.Seq[*run] {
	return func(yield func(*run) bool) {
		if first >= end {
			return
		}
		q.extend(end)
		for i, stop := q.split(first), q.split(end); i < stop && yield(&q.runs[i]); i++ {
		}
	}
}

// tidy merges adjacent runs of equal status, and moves the start offset past a finished run.
func (q *Queue) tidy() {
	kept := q.runs[:0]
	for _, r := range q.runs {
		switch last := len(kept) - 1; {
		case last < 0 && r.state == group.RunDone:
			q.start = r.end
		case last >= 0 && kept[last].status == r.status:
			kept[last].end = r.end
		default:
			kept = append(kept, r)
		}
	}
	q.runs = kept
}
