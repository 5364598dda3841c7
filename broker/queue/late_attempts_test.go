package queue

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

// shift is a worker of a default queue, with its clock and the end of the log.
type shift struct {
	*Queue
	t        *testing.T
	now      time.Time
	logEnd   cluster.Offset
	attempts map[cluster.Offset]int
}

func newShift(t *testing.T, jobs cluster.Offset) *shift {
	s := settings()
	s.LateAttempts, s.RetryBackoffMax = true, time.Minute
	return &shift{Queue: New(group.Queue{}, s), t: t, now: t0, logEnd: jobs, attempts: map[cluster.Offset]int{}}
}

// take acquires the next record, which is a batch of its own.
func (s *shift) take() (cluster.Offset, bool) {
	s.ReadableEnd = s.logEnd
	o := s.NextDeliverable()
	if o == cluster.NoOffset || o >= s.logEnd {
		return 0, false
	}
	one := OffsetRange{o, o + 1}
	require.Len(s.t, s.Acquire(ann, Candidates{OffsetRange: one, Batches: []OffsetRange{one}, MaxRecords: 1}, s.now), 1)
	s.attempts[o]++
	return o, true
}

// work answers each record that can be delivered now.
func (s *shift) work(fails func(cluster.Offset) bool) {
	for o, ok := s.take(); ok; o, ok = s.take() {
		answer := Accept
		if fails(o) {
			answer = Release
		}
		require.NoError(s.t, s.Acknowledge("ann", ack(o, o+1, answer), s.now))
	}
}

func (s *shift) wait(d time.Duration) {
	s.now = s.now.Add(d)
	s.Tick(s.now)
}

func below(end cluster.Offset) func(cluster.Offset) bool {
	return func(o cluster.Offset) bool { return o < end }
}

// U7.
func TestAnOutageDropsNoRecord(t *testing.T) {
	s := newShift(t, 5)
	s.work(below(0))
	s.logEnd = 25
	for minute := range 30 {
		s.work(below(s.logEnd))
		require.Equal(t, 5+minute, s.attempts[5])
		require.EqualValues(t, 20, s.Summary().Late)
		s.wait(time.Minute - time.Millisecond)
		require.Equal(t, s.logEnd, s.NextDeliverable())
		s.wait(time.Millisecond)
	}
	s.Queue = New(s.Stored(), s.Settings)
	s.work(below(s.logEnd))
	require.Zero(t, s.Summary().Dropped)

	s.logEnd++
	s.work(below(0))
	require.Equal(t, s.logEnd, s.Start(), "the first success ends the wait of the others")
	require.EqualValues(t, 21, s.Counts.Accepted)
}

func TestAnOlderRecordsSuccessDoesNotCount(t *testing.T) {
	s := newShift(t, 2)
	slow, _ := s.take()
	s.work(below(2))
	require.NoError(t, s.Acknowledge("ann", ack(slow, slow+1, Accept), s.now))
	require.EqualValues(t, 2, s.NextDeliverable())
	require.EqualValues(t, 4, s.Stored().Runs[0].Deliveries)
}

func TestPoisonIsDroppedByItsTenthAttemptThatCounts(t *testing.T) {
	s := newShift(t, 2)
	s.work(below(1))
	require.Equal(t, 5, s.attempts[0], "the fifth has waited for the success that lets it count")
	s.wait(time.Minute)
	s.work(below(1))
	require.EqualValues(t, 5, s.Stored().Runs[0].Deliveries, "each counted attempt needs a further success")
	for counted := 6; counted <= 10; counted++ {
		require.Zero(t, s.Summary().Dropped)
		s.logEnd++
		s.work(below(1))
		s.wait(time.Minute)
		s.work(below(1))
	}
	require.EqualValues(t, 1, s.Summary().Dropped)
	require.Equal(t, s.logEnd, s.Start())
}

func TestADeathOrAnExpiredLockAlwaysCounts(t *testing.T) {
	for _, dies := range []bool{true, false} {
		s := newShift(t, 1)
		for _, ok := s.take(); ok && s.attempts[0] < 20; _, ok = s.take() {
			if dies {
				s.ReleaseHeldBy(ann, s.now)
			}
			s.wait(time.Minute)
			s.wait(time.Minute)
		}
		require.Equal(t, 10, s.attempts[0])
		require.EqualValues(t, 1, s.Summary().Dropped)
	}
}

func TestPoisonTakesAQuarterOfTheWindowAtMost(t *testing.T) {
	s := newShift(t, 2000)
	s.work(func(o cluster.Offset) bool { return o%4 == 0 })
	require.EqualValues(t, 1500, s.Counts.Accepted)
	require.EqualValues(t, 25, s.Summary().Late)
	require.EqualValues(t, 475, s.Summary().Dropped)
}

func TestAFullWindowLetsOneRecordPassEachMinute(t *testing.T) {
	s := newShift(t, 200)
	for minute := range cluster.Offset(4) {
		s.work(below(104))
		require.Equal(t, 101+minute, s.Summary().End)
		require.Zero(t, s.Counts.Accepted)
		s.wait(time.Minute)
	}
	s.work(below(104))
	require.EqualValues(t, 96, s.Counts.Accepted)
}

func TestASetLimitDropsAWaitingRecordAtItsNextFailure(t *testing.T) {
	s := newShift(t, 1)
	s.work(below(1))
	s.Settings.LateAttempts = false
	s.wait(time.Minute)
	s.work(below(1))
	require.EqualValues(t, 1, s.Summary().Dropped)
}

// U8. A round of the bad records outlasts the wait between late attempts.
func TestSlowFailuresStarveNoRecord(t *testing.T) {
	for name, c := range map[string]struct {
		bad     cluster.Offset
		reloads bool
	}{
		"a few":                          {bad: 10},
		"a new leader for each delivery": {bad: 10, reloads: true},
		"more than the window":           {bad: 103},
	} {
		s := newShift(t, c.bad+50)
		for attempt := 0; s.attempts[s.logEnd-1] == 0; attempt++ {
			require.Less(t, attempt, 20*int(c.bad), name)
			o, ok := s.take()
			require.True(t, ok, name)
			answer := Accept
			if o < c.bad {
				answer = Release
				s.wait(12 * time.Second)
			}
			require.NoError(t, s.Acknowledge("ann", ack(o, o+1, answer), s.now))
			if c.reloads {
				s.Queue = New(s.Stored(), s.Settings)
			}
		}
	}
}

// U8. The batch that a member has read can hold both kinds of records.
func TestADueLateAttemptYieldsToARecordThatCameMeanwhile(t *testing.T) {
	s := newShift(t, 1)
	s.work(below(1))
	s.wait(time.Minute)
	require.Zero(t, s.NextDeliverable())

	s.ReadableEnd = 2
	both := OffsetRange{0, 2}
	got := s.Acquire(ann, Candidates{OffsetRange: both, Batches: []OffsetRange{both}, MaxRecords: 1, Exact: true}, s.now)
	require.Equal(t, []Delivery{{OffsetRange{1, 2}, 1}}, got)
	require.Zero(t, s.NextDeliverable(), "no untried record is left")
}

func TestASetLimitKeepsTheOrderOfOffsets(t *testing.T) {
	s := newShift(t, 2)
	s.Settings.LateAttempts = false
	for range 5 {
		o, _ := s.take()
		require.Zero(t, o)
		require.NoError(t, s.Acknowledge("ann", ack(o, o+1, Release), s.now))
	}
}
