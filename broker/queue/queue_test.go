package queue

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

var (
	t0       = time.Unix(1_000_000, 0)
	ann, bob = LockHolder{Member: "ann"}, LockHolder{Member: "bob"}
)

func settings() group.ShareSettings {
	return group.ShareSettings{LockDuration: 30 * time.Second, DeliveryLimit: 5, MaxRecordLocks: 100, RenewEnabled: true}
}

// tens offers the batches of ten records from the queue's next offset on.
func tens(q *Queue, records int64, exact bool) Candidates {
	o := Candidates{
		OffsetRange: OffsetRange{q.NextDeliverable(), q.NextDeliverable()/10*10 + 200},
		MaxRecords:  records,
		Exact:       exact,
	}
	for at := o.First / 10 * 10; at < o.End; at += 10 {
		o.Batches = append(o.Batches, OffsetRange{at, at + 10})
	}
	return o
}

func ack(first, end cluster.Offset, t AckType) []Ack { return []Ack{{OffsetRange{first, end}, t}} }

func TestMaxRecordsIsRoundedUpUnlessExact(t *testing.T) {
	q := New(group.Queue{}, settings())
	require.Equal(t, []Delivery{{OffsetRange{0, 20}, 1}}, q.Acquire(ann, tens(q, 15, false), t0))
	require.Equal(t, []Delivery{{OffsetRange{20, 35}, 1}}, q.Acquire(ann, tens(q, 15, true), t0))
	require.Zero(t, q.Version(), "acquiring saves nothing")
}

func TestHugeBatchIsDeliveredInParts(t *testing.T) {
	q, huge := New(group.Queue{}, settings()), OffsetRange{0, 1_000_000}
	require.Equal(t, []Delivery{{OffsetRange{0, 100 + excessRecordLocksMax}, 1}},
		q.Acquire(ann, Candidates{OffsetRange: huge, Batches: []OffsetRange{huge}, MaxRecords: 1}, t0))
}

// GR-21: a new leader that started inside a batch gave an offset to two members.
func TestStartInsideABatchHoldsNoOffsetTwice(t *testing.T) {
	q := New(group.Queue{Start: 3, Runs: []group.Run{{First: 5, Last: 5, State: group.RunDone}}}, settings())
	stale := tens(q, 3, true)
	require.Equal(t, []Delivery{{OffsetRange{3, 5}, 1}, {OffsetRange{6, 7}, 1}}, q.Acquire(ann, stale, t0))
	require.Equal(t, []Delivery{{OffsetRange{7, 10}, 1}}, q.Acquire(bob, stale, t0))
}

// GR-22: a released batch that compaction had removed kept the start for ever.
func TestStartPassesAReleasedBatchThatIsGone(t *testing.T) {
	q := New(group.Queue{}, settings())
	q.Acquire(ann, tens(q, 20, false), t0)
	require.NoError(t, q.Acknowledge("ann", []Ack{{OffsetRange{0, 10}, Release}, {OffsetRange{10, 20}, Accept}}, t0))
	require.Empty(t,
		q.Acquire(ann, Candidates{OffsetRange: OffsetRange{0, 20}, Batches: []OffsetRange{{10, 20}}, MaxRecords: 5}, t0))
	require.EqualValues(t, 20, q.Start())
}

func TestSlowRecordDoesNotStopThoseBehindIt(t *testing.T) {
	q := New(group.Queue{}, settings())
	q.Acquire(bob, tens(q, 1, true), t0)
	for range 50 {
		got := q.Acquire(ann, tens(q, 500, true), t0)
		require.Len(t, got, 1)
		require.EqualValues(t, 99, got[0].End-got[0].First)
		require.Equal(t, cluster.NoOffset, q.NextDeliverable())
		require.NoError(t, q.Acknowledge("ann", ack(got[0].First, got[0].End, Accept), t0))
	}
	require.Equal(t, Summary{
		End:      4951,
		Finished: 4950,
		Held:     map[string]HeldRecords{"bob": {1, 0, t0.Add(30 * time.Second)}},
	}, q.Summary())
}

func TestPoisonRecordTakesNoNeighbourWithIt(t *testing.T) {
	q, now := New(group.Queue{}, settings()), t0
	var sizes []int64
	for q.Start() < 40 {
		before := q.Counts.Delivered
		o := tens(q, 40, false)
		o.Batches, o.End = o.Batches[:4-o.First/10], 40
		got := q.Acquire(ann, o, now)
		if !slices.ContainsFunc(got, func(d Delivery) bool { return d.First <= 7 && 7 < d.End }) {
			for _, d := range got {
				require.NoError(t, q.Acknowledge("ann", ack(d.First, d.End, Accept), now))
			}
			continue
		}
		sizes = append(sizes, q.Counts.Delivered-before)
		q.ReleaseHeldBy(ann, now)
		now = now.Add(leaveBackoffMax)
		q.Tick(now)
	}
	require.Equal(t, []int64{40, 40, 40, 20, 1}, sizes)
	require.EqualValues(t, 39, q.Counts.Accepted)
	require.EqualValues(t, 1, q.Counts.Exhausted)
}

func TestRecordsWithoutADeadLetterCountAsDropped(t *testing.T) {
	q := New(group.Queue{Dropped: 10}, settings())
	q.Settings.DeliveryLimit = 1
	q.Acquire(ann, tens(q, 10, true), t0)
	require.NoError(t, q.Acknowledge("ann", []Ack{
		{OffsetRange{0, 1}, Reject}, {OffsetRange{1, 3}, Release}, {OffsetRange{3, 4}, Accept},
	}, t0))
	require.EqualValues(t, 13, q.Stored().Dropped)

	q.Settings.DeadLetterTopic = "dlq.t"
	require.NoError(t, q.Acknowledge("ann", ack(4, 10, Reject), t0))
	q.FinishDeadLetters(4, 6, true)
	require.EqualValues(t, 13, q.Summary().Dropped)
	q.FinishDeadLetters(6, 10, false)
	require.EqualValues(t, 17, q.Summary().Dropped)
}

func TestBackOffDoublesUpToItsMaximum(t *testing.T) {
	q, now := New(group.Queue{}, settings()), t0
	q.Settings.RetryBackoff, q.Settings.RetryBackoffMax = time.Second, 3*time.Second
	for _, wait := range []time.Duration{1, 2, 3, 3} {
		require.Zero(t, q.Acquire(ann, tens(q, 1, true), now)[0].First)
		require.NoError(t, q.Acknowledge("ann", ack(0, 1, Release), now))
		require.EqualValues(t, 1, q.NextDeliverable())
		now = now.Add(wait * time.Second)
		require.Equal(t, now, q.Deadline())
		q.Tick(now)
	}
}

func TestARecordWaitsAfterItsHolderLeaves(t *testing.T) {
	for name, leave := range map[string]func(*Queue, time.Time){
		"a closed session": func(q *Queue, now time.Time) { q.ReleaseHeldBy(ann, now) },
		"a lost broker":    func(q *Queue, now time.Time) { q.ReleaseHeldBy(LockHolder{}, now) },
		"a closing request": func(q *Queue, now time.Time) {
			require.NoError(t, q.AcknowledgeLast("ann", ack(0, 1, Release), now))
		},
	} {
		q, now := New(group.Queue{}, settings()), t0
		q.Settings.DeliveryLimit = 6
		for _, millis := range []time.Duration{250, 500, 1000, 2000, 2000} {
			require.Zero(t, q.Acquire(ann, tens(q, 1, true), now)[0].First, name)
			leave(q, now)
			require.EqualValues(t, 1, q.NextDeliverable(), "%s: other records go on", name)
			now = now.Add(millis * time.Millisecond)
			require.Equal(t, now, q.Deadline(), name)
			q.Tick(now)
		}
		q.Acquire(ann, tens(q, 1, true), now)
		leave(q, now)
		require.EqualValues(t, 1, q.Counts.Exhausted, name)
	}
}

func TestPendingDeadLettersCountOnlyTowardsTheRuns(t *testing.T) {
	q := New(group.Queue{}, settings())
	q.Settings.DeadLetterTopic = "dlq.t"
	for at := cluster.Offset(0); at < 1000; at += 10 {
		q.Acquire(ann, tens(q, 10, false), t0)
		require.NoError(t,
			q.Acknowledge("ann", []Ack{{OffsetRange{at, at + 5}, Reject}, {OffsetRange{at + 5, at + 10}, Accept}}, t0))
	}
	require.Equal(t, cluster.NoOffset, q.NextDeliverable())
	q.FinishDeadLetters(0, 10, true)
	require.EqualValues(t, 1000, q.NextDeliverable())
}

func TestAppendAcks(t *testing.T) {
	acks, err := AppendAcks(nil, 3, 6, []int8{1, 1, 0, 4}, true)
	require.NoError(t, err)
	require.Equal(t, []Ack{{OffsetRange{3, 5}, Accept}, {OffsetRange{5, 6}, Gap}, {OffsetRange{6, 7}, Renew}}, acks)
	for name, bad := range map[string]struct {
		first, last int64
		types       []int8
	}{
		"overlap":       {6, 8, []int8{1}},
		"backwards":     {9, 8, []int8{1}},
		"no type":       {8, 8, nil},
		"too few types": {8, 10, []int8{1, 1}},
		"unknown type":  {8, 8, []int8{5}},
		"renewal":       {8, 8, []int8{4}},
		"overflow":      {8, math.MaxInt64, []int8{1}},
	} {
		_, err := AppendAcks(acks, bad.first, bad.last, bad.types, false)
		require.ErrorIs(t, err, ErrMalformedAcks, name)
	}
}

// entry is the model's state of one offset.
type entry struct {
	state  group.RunState
	count  int16
	member string
	until  time.Time
}

func (e entry) free() bool { return e.state == group.RunAvailable && e.member == "" }

// model follows a queue with one entry per offset.
type model struct {
	*testing.T
	rng     *rand.Rand
	q       *Queue
	now     time.Time
	entries []entry
	batches []OffsetRange
	record  []bool // the log has a readable record at the offset
}

func newModel(t *testing.T, seed uint64) *model {
	const size = 300
	m := &model{
		T:       t,
		rng:     rand.New(rand.NewPCG(seed, 1)),
		now:     t0,
		entries: make([]entry, size),
		record:  make([]bool, size),
	}
	s := settings()
	s.DeliveryLimit, s.MaxRecordLocks = int16(2+m.rng.IntN(6)), 5+m.rng.IntN(60)
	s.RetryBackoff, s.RetryBackoffMax = time.Duration(m.rng.IntN(2))*time.Second, 5*time.Second
	s.DeadLetterTopic = []string{"", "dlq.t"}[m.rng.IntN(2)]
	m.q = New(group.Queue{}, s)
	for at := 0; at < size; {
		end := min(at+1+m.rng.IntN(12), size)
		if m.rng.IntN(5) > 0 {
			m.batches = append(m.batches, OffsetRange{cluster.Offset(at), cluster.Offset(end)})
			copy(m.record[at:], slices.Repeat([]bool{true}, end-at))
		}
		at = end
	}
	return m
}

func (m *model) giveUp(e *entry, cause group.RunState) {
	*e = entry{state: cause, count: e.count}
	if m.q.Settings.DeadLetterTopic == "" {
		*e = entry{state: group.RunDone}
	}
}

func (m *model) release(e *entry, leaving bool) {
	if e.count >= m.q.Settings.DeliveryLimit {
		m.giveUp(e, group.RunExhausted)
		return
	}
	*e = entry{count: e.count}
	if m.q.Settings.RetryBackoff > 0 {
		e.until = m.now.Add(min(time.Second<<(e.count-1), 5*time.Second))
	} else if leaving {
		e.until = m.now.Add(min(250*time.Millisecond<<(e.count-1), 2*time.Second))
	}
}

func (m *model) acquire(member string) {
	from := m.q.NextDeliverable()
	if from == cluster.NoOffset || int(from) == len(m.entries) {
		return
	}
	o := Candidates{
		OffsetRange: OffsetRange{from, cluster.Offset(len(m.entries))},
		MaxRecords:  1 + m.rng.Int64N(25),
		Exact:       m.rng.IntN(2) == 0,
	}
	o.Batches = slices.DeleteFunc(slices.Clone(m.batches), func(b OffsetRange) bool { return b.End <= from })
	taken, last, at := int64(0), false, from
	for _, d := range m.q.Acquire(LockHolder{Member: member}, o, m.now) {
		for ; at < d.End; at++ {
			e := &m.entries[at]
			available := m.record[at] && e.free() && e.until.IsZero()
			if available != (at >= d.First) {
				m.Fatalf("offset %d is %+v, and the delivery is %+v", at, e, d)
			} else if available {
				*e = entry{count: e.count + 1, member: member, until: m.now.Add(m.q.Settings.LockDuration)}
				require.Equal(m, e.count, d.Count)
				taken, last = taken+1, last || (d.Count == m.q.Settings.DeliveryLimit && d.Count > 2)
			}
		}
	}
	require.True(m, taken > 0 || !m.record[from], "Next promised a record")
	require.True(m, taken <= o.MaxRecords || (!o.Exact && taken < o.MaxRecords+12))
	require.True(m, !last || taken == 1, "the last attempt goes alone")
	for i, e := range m.seen() { // the queue chooses how far it passes offsets without records
		if !m.record[i] && e.state == group.RunDone {
			m.entries[i] = e
		}
	}
}

func (m *model) acknowledge(member string) {
	var acks []Ack
	start, valid := m.q.Start(), true
	for i, e := range m.entries {
		at := cluster.Offset(i)
		if (e.member == member && m.rng.IntN(3) > 0) || m.rng.IntN(1500) == 0 {
			acks = append(acks, Ack{
				OffsetRange{at, at + 1},
				[]AckType{Accept, Release, Release, Release, Release, Reject, Renew, Gap}[m.rng.IntN(8)],
			})
			valid = valid && (e.member == member || at < start)
		}
	}
	closing := m.rng.IntN(4) == 0
	acknowledge := m.q.Acknowledge
	if closing {
		acknowledge = m.q.AcknowledgeLast
	}
	err := acknowledge(member, acks, m.now)
	if !valid {
		require.ErrorIs(m, err, ErrRecordNotLocked)
		return
	} else if err != nil {
		m.Fatal(err)
	}
	for _, a := range acks {
		switch e := &m.entries[a.First]; {
		case a.First < start:
		case a.Type == Renew:
			e.until = m.now.Add(m.q.Settings.LockDuration)
		case a.Type == Release:
			m.release(e, closing)
		case a.Type == Reject:
			m.giveUp(e, group.RunRejected)
		default:
			*e = entry{state: group.RunDone}
		}
	}
}

func (m *model) each(change func(at cluster.Offset, e *entry)) {
	for i := range m.entries {
		change(cluster.Offset(i), &m.entries[i])
	}
}

func (m *model) step() {
	member := []string{"ann", "bob", "cy"}[m.rng.IntN(3)]
	near := min(max(m.q.Start()+cluster.Offset(m.rng.IntN(30)-5), 0), cluster.Offset(len(m.entries)))
	switch n := m.rng.IntN(100); {
	case n < 40:
		m.acquire(member)
	case n < 75:
		m.acknowledge(member)
	case n < 87:
		m.now = m.now.Add(time.Duration(m.rng.IntN(12)) * time.Second)
		m.q.Tick(m.now)
		m.each(func(_ cluster.Offset, e *entry) {
			if due := !e.until.IsZero() && !e.until.After(m.now); due && e.member != "" {
				m.release(e, false)
			} else if due {
				e.until = time.Time{}
			}
		})
	case n < 91:
		m.q.ReleaseHeldBy(LockHolder{Member: member}, m.now)
		m.each(func(_ cluster.Offset, e *entry) {
			if e.member == member {
				m.release(e, true)
			}
		})
	case n < 96:
		m.q.FinishDeadLetters(0, near, true)
		m.each(func(at cluster.Offset, e *entry) {
			if at < near && e.state > group.RunDone {
				*e = entry{state: group.RunDone}
			}
		})
	case n < 97:
		m.q.Trim(near)
		m.each(func(at cluster.Offset, e *entry) {
			if at < near && e.free() {
				*e = entry{state: group.RunDone}
			}
		})
	case n < 98:
		m.q.Truncate(near)
		clear(m.entries[near:])
	default: // a new leader
		stored := m.q.Stored()
		require.NoError(m, stored.Check())
		m.q = New(stored, m.q.Settings)
		m.each(func(_ cluster.Offset, e *entry) {
			if e.member != "" {
				e.count--
			}
			e.member, e.until = "", time.Time{}
		})
	}
}

// seen spells the queue out as entries.
func (m *model) seen() []entry {
	seen := make([]entry, len(m.entries))
	for at := range m.q.start {
		seen[at].state = group.RunDone
	}
	for _, r := range m.q.runs {
		for at := r.first; at < r.end; at++ {
			seen[at] = entry{r.state, r.deliveries, r.holder.Member, r.until}
		}
	}
	return seen
}

func TestQueueFollowsAModelWithOneEntryPerOffset(t *testing.T) {
	var total RecordCounts
	for seed := range uint64(60) {
		m := newModel(t, seed)
		for step := range 400 {
			q, version, before := m.q, m.q.Version(), m.q.Stored()
			m.step()
			if seen := m.seen(); !slices.Equal(m.entries, seen) {
				require.Equal(t, m.entries, seen, "seed %d, step %d", seed, step)
			}
			if first := slices.IndexFunc(m.entries, func(e entry) bool { return e.state != group.RunDone }); first >= 0 {
				require.EqualValues(t, first, m.q.Start(), "seed %d, step %d", seed, step)
			}
			after := q.Stored()
			if q.Version() == version {
				require.True(t, before.Start == after.Start &&
					slices.Equal(before.Runs, after.Runs), "U4: seed %d, step %d", seed, step)
			}
		}
		total.Add(m.q.Counts)
	}
	for _, n := range []int64{
		total.Retries, total.Accepted, total.TimedOut, total.Exhausted, total.DeadLetters, total.Expired,
	} {
		require.Positive(t, n, "%+v", total)
	}
}
