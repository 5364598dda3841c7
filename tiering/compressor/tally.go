package compressor

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"
)

const (
	// tallyHours is how long an object counts.
	tallyHours = 6
	// A warning needs this share of plain bytes, and this many.
	warningPercentMin = 10
	warningBytesMin   = 16 << 20
	// notSkipped stands for the objects that were compressed.
	notSkipped Reason = ""
)

// tally sums up the original bytes of the recent objects. It is safe for concurrent use.
type tally struct {
	mu    sync.Mutex
	bytes map[tallyKey]int64
}

type tallyKey struct {
	hour   time.Time
	reason Reason
}

func (k tallyKey) isRecent(now time.Time) bool { return now.Sub(k.hour) < tallyHours*time.Hour }

// add leaves out incompressible objects, because they cost no more than they must.
func (t *tally) add(now time.Time, reason Reason, bytes int64) {
	if reason == Incompressible {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.bytes == nil {
		t.bytes = map[tallyKey]int64{}
	}
	maps.DeleteFunc(t.bytes, func(k tallyKey, _ int64) bool { return !k.isRecent(now) })
	t.bytes[tallyKey{now.Truncate(time.Hour), reason}] += bytes
}

func (t *tally) sums(now time.Time) (byReason map[Reason]int64, total int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	byReason = map[Reason]int64{}
	for k, bytes := range t.bytes {
		if k.isRecent(now) {
			byReason[k.reason] += bytes
			total += bytes
		}
	}
	return byReason, total
}

func (t *tally) warning(now time.Time) string {
	byReason, total := t.sums(now)
	plain := total - byReason[notSkipped]
	if plain < warningBytesMin || 100*plain < warningPercentMin*total {
		return ""
	}
	var causes []string
	for _, reason := range reasons {
		if percent := 100 * byReason[reason] / total; percent > 0 {
			causes = append(causes, fmt.Sprintf("%d %% for the reason %s (%s)", percent, reason, explanations[reason]))
		}
	}
	return fmt.Sprintf("of the bytes to compress in the last %d hours, %d %% were uploaded uncompressed: %s",
		tallyHours, 100*plain/total, strings.Join(causes, ", "))
}
