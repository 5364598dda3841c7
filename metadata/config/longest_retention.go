package config

import (
	"maps"
	"strconv"
	"time"
)

// RetentionLimitKeys are the topic keys that limit a log by age and by size.
var RetentionLimitKeys = []string{"retention.ms", "retention.bytes"}

// RetentionLimit is the value of one of RetentionLimitKeys.
type RetentionLimit struct {
	Value     int64 // Unlimited for -1
	BrokerKey string
	Source    Source
}

// String returns the value as the broker's key takes it.
func (r RetentionLimit) String() string {
	if r.Value == Unlimited {
		return "-1"
	}
	return strconv.FormatInt(r.Value, 10)
}

// RetentionLimit resolves one of RetentionLimitKeys.
func (l Layers) RetentionLimit(key string) RetentionLimit {
	k := topicTable.byName[key]
	resolved := l.resolve(k)
	n, _ := resolved.value.(int64)
	return RetentionLimit{Value: sizeOrUnlimited(n), BrokerKey: k.Synonyms[0], Source: resolved.source}
}

// WithLongestRetention returns l with the longest of the other brokers' defaults for RetentionLimitKeys, where they
// exceed those of l's file. A value that was set at run time, on the topic or on brokers, still takes precedence.
func (l Layers) WithLongestRetention(others []Layers) Layers {
	for _, key := range RetentionLimitKeys {
		own := l.RetentionLimit(key)
		if own.Source != SourceStatic && own.Source != SourceDefault {
			continue
		}
		longest := own
		for _, other := range others {
			if theirs := other.RetentionLimit(key); theirs.Value > longest.Value {
				longest = theirs
			}
		}
		if longest == own {
			continue
		}
		static := map[string]string{}
		maps.Copy(static, l.Static)
		static[longest.BrokerKey] = longest.String()
		l.Static = static
	}
	return l
}

// KeepsLongestRetention reports whether a topic gets WithLongestRetention. Only a topic that uploads does, because a
// longer retention would fill the disks of any other.
func (l Layers) KeepsLongestRetention() bool {
	return l.bool("remote.storage.enable") && !l.bool("remote.log.copy.disable")
}

// TotalRetention returns Topic.RetentionTime and Topic.RetentionBytes.
func (l Layers) TotalRetention() (age time.Duration, bytes int64) {
	return l.ms("retention.ms"), sizeOrUnlimited(l.int("retention.bytes"))
}
