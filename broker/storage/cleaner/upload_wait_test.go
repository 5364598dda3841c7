package cleaner

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

var expiresAtOnce = RetentionLimits{Delete: true, Bytes: -1, LocalBytes: -1}

func quietTieredLog() RetentionState {
	return RetentionState{
		Now:           edgeTime,
		Leading:       true,
		Tiered:        true,
		HighWatermark: 10,
		Segments:      []Segment{{Next: 10, Bytes: 1, MaxTimestamp: t0}},
	}
}

func TestExpiredRecordsWaitForTheirUpload(t *testing.T) {
	plan, wait := UploadWait{}.Plan(quietTieredLog(), expiresAtOnce, time.Minute)
	require.True(t, plan.Roll)
	require.Zero(t, plan.LogStart)
	require.Equal(t, cluster.NoOffset, plan.TrimBelow)
	require.EqualValues(t, 10, wait.Below)

	for name, c := range map[string]struct {
		passed, patience, age time.Duration
		uploaded, start       cluster.Offset
		follows, waits        bool
	}{
		"nothing is uploaded":        {passed: 59 * time.Second, patience: time.Minute, waits: true},
		"a part is uploaded":         {patience: time.Minute, uploaded: 4, start: 4, waits: true},
		"all is uploaded":            {patience: time.Minute, uploaded: 10, start: 10},
		"the time is up":             {passed: time.Minute, patience: time.Minute, uploaded: 4, start: 10},
		"the store or disk fails":    {uploaded: 4, start: 10},
		"the retention is corrected": {passed: time.Minute, patience: time.Minute, age: time.Hour, uploaded: 10},
		"another broker leads":       {passed: time.Minute, patience: time.Minute, follows: true},
	} {
		s, limits := quietTieredLog(), expiresAtOnce
		s.Segments = []Segment{{Next: 10, Bytes: 1, MaxTimestamp: t0, Sealed: true}, {Base: 10, Next: 10}}
		s.Now = s.Now.Add(c.passed)
		s.RemoteEnd = c.uploaded
		s.Leading = !c.follows
		limits.Age = c.age
		plan, next := wait.Plan(s, limits, c.patience)
		require.Equal(t, c.start, plan.LogStart, name)
		require.Equal(t, c.waits, next.Active(), name)
		require.False(t, plan.Roll, name)
	}
}

func TestSlowUploadsDelayEachRecordForABoundedTime(t *testing.T) {
	const patience = 10 // passes, each of which follows one more expired record
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := quietTieredLog()
		s.Segments = nil
		var wait UploadWait
		for end := cluster.Offset(1); end < 200; end++ {
			s.Now = s.Now.Add(time.Second)
			s.HighWatermark = end
			s.Segments = append(s.Segments, Segment{Base: end - 1, Next: end, Bytes: 1, MaxTimestamp: t0, Sealed: true})
			var plan RetentionPlan
			plan, wait = wait.Plan(s, expiresAtOnce, patience*time.Second)
			require.LessOrEqual(t, plan.LogStart, max(s.RemoteEnd, end-patience), seed)
			require.GreaterOrEqual(t, plan.LogStart, end-2*patience, seed)
			s.LogStart = plan.LogStart
			s.Segments = s.Segments[len(plan.Removals):]
			s.RemoteEnd = max(s.RemoteEnd, s.LogStart)
			if random.Uint64N(50) < seed {
				s.RemoteEnd++
			}
			if random.IntN(3) == 0 { // retention in the tier
				s.LogStart = s.RemoteEnd
			}
		}
	}
}

func TestAWaitForUploadsDeletesNothingThatOnlyTheTierHas(t *testing.T) {
	_, wait := UploadWait{}.Plan(quietTieredLog(), expiresAtOnce, time.Minute)
	s := quietTieredLog()
	s.Segments = []Segment{{Base: 4, Next: 10, Bytes: 1, MaxTimestamp: t0, Sealed: true}, {Base: 10, Next: 10}}
	s.RemoteEnd = 4
	plan, _ := wait.Plan(s, expiresAtOnce, time.Minute)
	require.Zero(t, plan.LogStart, "the offsets below 4 may have later timestamps")
}

func TestTheSizeLimitEndsAWaitAfterAnEviction(t *testing.T) {
	_, wait := UploadWait{}.Plan(quietTieredLog(), expiresAtOnce, time.Minute)
	s := quietTieredLog()
	s.Segments = []Segment{
		{Base: 4, Next: 7, Bytes: 5, MaxTimestamp: t0, Sealed: true},
		{Base: 7, Next: 10, Bytes: 5, MaxTimestamp: t0},
	}
	s.RemoteEnd = 4
	limits := expiresAtOnce
	limits.Bytes = 5
	plan, _ := wait.Plan(s, limits, 0)
	require.EqualValues(t, 7, plan.LogStart)
}
