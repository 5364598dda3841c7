package produce

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// timestampRules holds the topic settings that matter to records with timestamps of their own.
type timestampRules struct {
	logAppendTime bool
	// These are in milliseconds. 0 means unknown or unlimited.
	beforeMax, afterMax, retention int64
}

// timestampRulesOf reads a topic's configs, or the equivalent broker configs.
func timestampRulesOf(values map[string]string) timestampRules {
	get := func(key string) string { return strings.TrimSpace(cmp.Or(values[key], values["log."+key])) }
	ms := func(key string, unit time.Duration) int64 {
		n, err := strconv.ParseInt(get(key), 10, 64)
		if err != nil || n < 0 || n > math.MaxInt64/unit.Milliseconds() {
			return 0
		}
		return max(n*unit.Milliseconds(), 1)
	}
	t := timestampRules{
		logAppendTime: get("message.timestamp.type") == "LogAppendTime",
		beforeMax:     ms("message.timestamp.before.max.ms", time.Millisecond),
		afterMax:      ms("message.timestamp.after.max.ms", time.Millisecond),
	}
	switch {
	case !strings.Contains(get("cleanup.policy"), "delete"):
	case get("retention.ms") != "":
		t.retention = ms("retention.ms", time.Millisecond)
	case get("retention.minutes") != "":
		t.retention = ms("retention.minutes", time.Minute)
	default:
		t.retention = ms("retention.hours", time.Hour)
	}
	return t
}

// ageMs returns how long before now a record's timestamp lies. It is 0 for a record that has no timestamp yet, or -1
// for none.
func ageMs(r *kgo.Record, now time.Time) int64 {
	if r.Timestamp.IsZero() || r.Timestamp.UnixMilli() == -1 {
		return 0
	}
	return now.UnixMilli() - r.Timestamp.UnixMilli()
}

// refusesAge reports whether the topic refuses a timestamp of this age.
func (t timestampRules) refusesAge(ms int64) bool {
	return !t.logAppendTime && ((t.beforeMax > 0 && ms > t.beforeMax) || (t.afterMax > 0 && -ms > t.afterMax))
}

// TimestampWarning says what the topic will do to r because of its timestamp, or returns "" if it will keep both.
func (l TopicLimits) TimestampWarning(r *kgo.Record, now time.Time) string {
	switch t := l.timestamps; {
	case r.Timestamp.IsZero():
	case t.logAppendTime:
		return fmt.Sprintf(
			"topic %s has message.timestamp.type=LogAppendTime, so the broker replaces the records' timestamps", r.Topic)
	case t.retention > 0 && ageMs(r, now) > t.retention:
		return fmt.Sprintf(
			"the record is older than the retention of topic %s, so it may be deleted at once; `strandline topic alter %[1]s --config retention.ms=N` raises that",
			r.Topic,
		)
	}
	return ""
}
