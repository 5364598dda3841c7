package cpu

import (
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cgroup"
)

func throttled(dir string, times, periods int64) sample {
	return sample{groups: map[string]cgroup.Throttling{dir: {Periods: periods, Throttled: times}}}
}

func TestEvidence(t *testing.T) {
	for name, c := range map[string]struct {
		now  sample
		want string
	}{
		"at the limit":  {throttled("a", 1045, 1050), "its cgroup was throttled in 90% of the periods"},
		"bursts":        {throttled("a", 1010, 1050), ""},
		"almost idle":   {throttled("a", 1002, 1002), ""},
		"another group": {throttled("b", 5000, 5000), ""},
		"busy":          {sample{waits: 100, longWaits: 30}, "30% of its tasks waited over 100 ms for a processor"},
		"a pause":       {sample{waits: 100, longWaits: 3}, ""},
	} {
		require.Equal(t, c.want, c.now.evidenceSince(throttled("a", 1000, 1000)), name)
	}
}

func TestOnlyALastingShortageIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const (
			busy     = ".xx.xxxx..x...."
			reported = "......xxxxxxx.."
		)
		var log strings.Builder
		samples := make(chan sample)
		w := start(func() sample { return <-samples }, slog.New(slog.NewTextHandler(&log, nil)))
		defer w.Close()
		began := time.Now()
		var s sample
		for i := range busy {
			s.waits += 100
			if busy[i] == 'x' {
				s.longWaits += 100
			}
			samples <- s
			synctest.Wait()
			require.Equal(t, reported[i] == 'x', len(w.Warnings()) == 1, time.Since(began))
		}
		require.Regexp(t, `^.*WARN.*short of CPU.*\n.*INFO.*enough CPU.*\n$`, log.String())
	})
}

func TestTheRuntimeCountsWaits(t *testing.T) {
	before := readSample(fstest.MapFS{})
	for range 100 {
		runtime.Gosched()
	}
	require.Greater(t, readSample(fstest.MapFS{}).waits, before.waits)
}
