package cpu

import (
	"fmt"
	"time"

	"strandline/internal/cgroup"
)

const (
	sampleInterval = 5 * time.Second
	// A shortage begins after intervalsUntilChange intervals in a row with evidence, and ends after as many without. So a
	// burst, or a pause of the process, changes nothing.
	intervalsUntilChange = 3

	throttledPercentMin = 50
	longWait            = 100 * time.Millisecond
	longWaitPercentMin  = 10
	// eventsMin is the fewest periods or waits by which an interval is judged. An idle process has almost none.
	eventsMin = 20
)

// sample holds counters that only rise.
type sample struct {
	groups map[string]cgroup.Throttling
	// waits counts how often a goroutine was ready to run, and longWaits how often it then waited for longWait.
	waits, longWaits int64
}

// evidenceSince describes what shows a shortage between two samples, or returns "".
func (s sample) evidenceSince(before sample) string {
	var throttled int64
	for dir, now := range s.groups {
		if then, ok := before.groups[dir]; ok {
			throttled = max(throttled, percent(now.Throttled-then.Throttled, now.Periods-then.Periods))
		}
	}
	if throttled >= throttledPercentMin {
		return fmt.Sprintf("its cgroup was throttled in %d%% of the periods", throttled)
	}
	if late := percent(s.longWaits-before.longWaits, s.waits-before.waits); late >= longWaitPercentMin {
		return fmt.Sprintf("%d%% of its tasks waited over %d ms for a processor", late, longWait.Milliseconds())
	}
	return ""
}

func percent(part, events int64) int64 {
	if events < eventsMin {
		return 0
	}
	return min(100*part/events, 100) // the two counters are not read at the same moment
}

// verdict decides whether there is a shortage.
type verdict struct {
	evidence string // the latest; "" unless there is a shortage
	contrary int    // intervals in a row that contradict the verdict
}

func (v verdict) short() bool { return v.evidence != "" }

// after returns the verdict after one more interval, with that evidence.
func (v verdict) after(evidence string) verdict {
	v.contrary++
	if latest := (verdict{evidence: evidence}); latest.short() == v.short() || v.contrary == intervalsUntilChange {
		return latest
	}
	return v
}
