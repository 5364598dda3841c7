package flush

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/metadata/config"
	"strandline/tiering/archive"
	"strandline/tiering/pace"
	"strandline/tiering/pace/pacetest"
)

var hourly = config.Topic{Tiered: true, TierCopyMaxLag: time.Hour}

func statusOfOneSegment(index int32, bytes int64) *partition.Status {
	s := &partition.Status{Segments: []locallog.SegmentInfo{{Next: 1, Bytes: bytes}}}
	s.Partition.Partition = index
	return s
}

// awaitStep visits a partition whenever it asks for that, and returns its first step and the time of that.
func awaitStep(s *partition.Status, since, now time.Time) (lagStep, time.Time) {
	for {
		step, at := new(leadership).nextStep(s, hourly, since, now)
		if step != lagWait {
			return step, now
		}
		now = at
	}
}

func TestOnlyLargeSegmentsAreSealedEarly(t *testing.T) {
	begun := time.Unix(1e9, 0)
	due, _ := archive.UploadDueAt(hourly, begun)
	minutes := map[int]int{}
	for i := range int32(100) {
		_, sealed := awaitStep(statusOfOneSegment(i, pace.SmallBytes), begun, begun)
		require.Equal(t, due, sealed, "more small objects would cost more requests")

		large := statusOfOneSegment(i, pace.SmallBytes+1)
		step, sealed := awaitStep(large, begun, begun)
		require.Equal(t, lagSeal, step)
		minutes[int(sealed.Sub(begun).Minutes())]++
		large.PendingSegments = 1
		step, hurried := awaitStep(large, begun, sealed)
		require.Equal(t, lagHurry, step)
		require.Equal(t, due, hurried)
	}
	for minute := 53; minute <= 56; minute++ {
		require.InDelta(t, 25, minutes[minute], 3)
	}
}

// TestTheSizingExamplesKeepTheirLag runs one broker of each example in docs/sizing.md, whose partitions all begin
// together. At the peak rate most segments are sealed by their size, and at a tenth of it all by the lag.
func TestTheSizingExamplesKeepTheirLag(t *testing.T) {
	const peak = 1e6 / 3 // bytes per second of each partition
	for name, c := range map[string]struct {
		leaders int32
		writes  float64
	}{
		"small":         {10, peak},
		"medium":        {100, peak},
		"large":         {500, peak},
		"small, quiet":  {10, peak / 10},
		"medium, quiet": {100, peak / 10},
		"large, quiet":  {500, peak / 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				hourlyBytes := float64(c.leaders) * c.writes * 3600
				link := &pacetest.Link{
					Pacer:      pace.New(10),
					PartBytes:  int64(hourlyBytes / 5000),
					StepBytes:  int64(hourlyBytes / 5000),
					StreamRate: 90e6,
					RoundTrip:  30 * time.Millisecond,
				}
				begun := time.Now()
				due, _ := archive.UploadDueAt(hourly, begun)
				var leaders sync.WaitGroup
				for i := range c.leaders {
					leaders.Go(func() {
						_, byLag := awaitStep(statusOfOneSegment(i, 1<<30), begun, begun)
						filledIn := min(byLag.Sub(begun), time.Duration(1<<30/c.writes)*time.Second)
						time.Sleep(filledIn)
						link.Upload(t.Context(), pace.Segment{
							Bytes:    int64(c.writes * filledIn.Seconds()),
							FilledIn: filledIn,
							Within:   min(pace.DelayMax, time.Until(due)),
						})
						assert.Less(t, time.Since(begun), filledIn+pace.DelayMax)
						assert.Positive(t, time.Until(due), "it ends before it would be hurried")
					})
				}
				leaders.Wait()
				t.Logf("at most %.0f MB/s, and %d uploads at once", link.PeakRate()/1e6, link.Uploads.Peak)
				require.Less(t, link.PeakRate(), max(17e6, hourlyBytes/120), "no burst")
			})
		})
	}
}
