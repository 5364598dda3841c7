package cleaner

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// Each script line of a "pass" is a segment: base next bytes age [written=age]
// [active]; ages are durations before now, negative ones lie in the future.
func TestRetentionRules(t *testing.T) {
	datadriven.Walk(t, "testdata/retention", func(t *testing.T, path string) {
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			state := RetentionState{Now: time.UnixMilli(1_000_000_000_000), Leading: true}
			limits := RetentionLimits{Delete: true, Age: -1, Bytes: -1, LocalAge: -1, LocalBytes: -1}
			scanArgs(t, d, &state, &limits)
			for line := range strings.SplitSeq(strings.TrimSpace(d.Input), "\n") {
				state.Segments = append(state.Segments, parseSegment(t, state.Now, line))
			}
			if !d.HasArg("hw") {
				state.HighWatermark = state.Segments[len(state.Segments)-1].Next
			}
			plan := PlanRetention(state, limits)
			again := PlanRetention(apply(state, plan), limits)
			require.Empty(t, again.Removals, "a second pass with the same clock must remove nothing")
			return describe(plan)
		})
	})
}

func scanArgs(t *testing.T, d *datadriven.TestData, state *RetentionState, limits *RetentionLimits) {
	for _, arg := range d.CmdArgs {
		value := ""
		if len(arg.Vals) > 0 {
			value = arg.Vals[0]
		}
		offset := func() cluster.Offset { var o cluster.Offset; _, _ = fmt.Sscan(value, &o); return o }
		bytes := func() int64 { var b int64; _, _ = fmt.Sscan(value, &b); return b }
		age := func() time.Duration { a, err := time.ParseDuration(value); require.NoError(t, err); return a }
		switch arg.Key {
		case "start":
			state.LogStart = offset()
		case "hw":
			state.HighWatermark = offset()
		case "remote-end":
			state.Tiered, state.RemoteEnd = true, offset()
		case "follower":
			state.Leading = false
		case "pressure":
			state.DiskPressure = true
		case "compact":
			limits.Delete = false
		case "age":
			limits.Age = age()
		case "bytes":
			limits.Bytes = bytes()
		case "local-seals":
			limits.LocalSeals = true
		case "local-age":
			limits.LocalAge = age()
		case "local-bytes":
			limits.LocalBytes = bytes()
		default:
			t.Fatalf("unknown argument %q", arg.Key)
		}
	}
}

func parseSegment(t *testing.T, now time.Time, line string) Segment {
	fields := strings.Fields(line)
	require.GreaterOrEqual(t, len(fields), 4, line)
	segment := Segment{Sealed: true}
	_, err := fmt.Sscan(strings.Join(fields[:3], " "), &segment.Base, &segment.Next, &segment.Bytes)
	require.NoError(t, err)
	segment.MaxTimestamp = -1
	if fields[3] != "none" {
		age, err := time.ParseDuration(fields[3])
		require.NoError(t, err)
		segment.MaxTimestamp = now.Add(-age).UnixMilli()
	}
	for _, field := range fields[4:] {
		if field == "active" {
			segment.Sealed = false
			continue
		}
		age, err := time.ParseDuration(strings.TrimPrefix(field, "written="))
		require.NoError(t, err)
		segment.Written = now.Add(-age)
	}
	return segment
}

func apply(s RetentionState, p RetentionPlan) RetentionState {
	s.LogStart = p.LogStart
	var left []Segment
	for _, segment := range s.Segments {
		if p.Roll {
			segment.Sealed = true
		}
		if segment.Next > p.TrimBelow || p.TrimBelow == cluster.NoOffset {
			left = append(left, segment)
		}
	}
	s.Segments = left
	return s
}

func describe(p RetentionPlan) string {
	var b strings.Builder
	for _, r := range p.Removals {
		fmt.Fprintf(&b, "%d-%d: %s\n", r.Segment.Base, r.Segment.Next, r.Reason)
	}
	fmt.Fprintf(&b, "log start %d", p.LogStart)
	if p.Roll {
		b.WriteString(", roll")
	}
	if p.FutureStamped > 0 {
		fmt.Fprintf(&b, ", %d stamped in the future", p.FutureStamped)
	}
	return b.String() + "\n"
}

// TestPassNeverBreaksBounds draws random states: nothing goes that a rule does
// not allow (I4), what goes is a prefix, and a second pass removes nothing.
func TestPassNeverBreaksBounds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		s, limits := randomState(rng)
		plan := PlanRetention(s, limits)
		require.GreaterOrEqual(t, plan.LogStart, s.LogStart)
		for i, r := range plan.Removals {
			require.Equal(t, s.Segments[i].Base, r.Segment.Base)
			below := r.Segment.Next <= plan.LogStart
			require.True(t, below || (s.Tiered && r.Segment.Next <= s.RemoteEnd), "%+v %+v", s, r)
		}
		if plan.LogStart > s.LogStart {
			require.LessOrEqual(t, plan.LogStart, s.HighWatermark)
			require.True(t, !s.Tiered || s.LogStart >= s.RemoteEnd)
		}
		require.Empty(t, PlanRetention(apply(s, plan), limits).Removals)
	}
}

func randomState(rng *rand.Rand) (RetentionState, RetentionLimits) {
	limit := func() int64 { return rng.Int64N(120) - 20 }
	limits := RetentionLimits{
		Delete:     rng.IntN(4) > 0,
		Age:        time.Duration(limit()) * time.Second,
		Bytes:      limit(),
		LocalAge:   time.Duration(limit()) * time.Second,
		LocalBytes: limit(),
	}
	s := RetentionState{
		Now:          time.UnixMilli(1_000_000_000_000),
		Leading:      rng.IntN(5) > 0,
		Tiered:       rng.IntN(2) == 0,
		DiskPressure: rng.IntN(8) == 0,
	}
	base := cluster.Offset(rng.IntN(50))
	for i := range rng.IntN(6) + 1 {
		_ = i
		next := base + cluster.Offset(rng.IntN(10)+1)
		age := time.Duration(rng.IntN(140)-40) * time.Second
		s.Segments = append(s.Segments, Segment{
			Base:         base,
			Next:         next,
			Bytes:        rng.Int64N(30),
			Sealed:       true,
			MaxTimestamp: s.Now.Add(-age).UnixMilli(),
		})
		base = next
	}
	s.Segments[len(s.Segments)-1].Sealed = false
	s.HighWatermark = base - cluster.Offset(rng.IntN(5))
	s.LogStart = min(cluster.Offset(rng.IntN(100)), s.HighWatermark)
	s.RemoteEnd = min(cluster.Offset(rng.IntN(100)), s.HighWatermark)
	return s, limits
}

func TestFollowerRemovesAnActiveSegmentThatItsLeaderExpired(t *testing.T) {
	s := RetentionState{LogStart: 9, HighWatermark: 10, Segments: []Segment{{Next: 10, Bytes: 100}}}
	require.Empty(t, PlanRetention(s, RetentionLimits{Delete: true}).Removals)
	s.LogStart = 10
	plan := PlanRetention(s, RetentionLimits{Delete: true})
	require.True(t, plan.Roll)
	require.EqualValues(t, 10, plan.TrimBelow)
}

func TestWhenRecordsWithOldTimestampsExpire(t *testing.T) {
	const day = 24 * time.Hour
	written := time.UnixMilli(1_800_000_000_000)
	monthOld := written.Add(-30 * day).UnixMilli()
	for name, c := range map[string]struct {
		stamp           int64
		retention, stay time.Duration
	}{
		"a backfill":                 {monthOld, 7 * day, day},
		"nearly expired":             {written.Add(-7*day + time.Hour).UnixMilli(), 7 * day, day},
		"half expired":               {written.Add(-3 * day).UnixMilli(), 7 * day, 4 * day},
		"seconds":                    {written.Unix(), 7 * day, 7 * day},
		"seconds, a short retention": {written.Unix(), time.Hour, time.Hour},
	} {
		s := RetentionState{Now: written.Add(time.Minute), Leading: true, HighWatermark: 10}
		s.Segments = []Segment{{Next: 10, Bytes: 100, MaxTimestamp: c.stamp, Written: written}}
		limits := RetentionLimits{Delete: true, Age: c.retention, Bytes: -1, LocalAge: -1, LocalBytes: -1}
		plan := PlanRetention(s, limits)
		require.Empty(t, plan.Removals, name)
		require.Equal(t, written.Add(c.stay), plan.Next, "%s: an idle partition must wake", name)
		s.Now = plan.Next.Add(time.Millisecond)
		require.EqualValues(t, 10, PlanRetention(s, limits).LogStart, name)

		s.Now, limits.Bytes = written, 0
		require.EqualValues(t, 10, PlanRetention(s, limits).LogStart, "%s: the size limit spares nothing", name)
	}
}
