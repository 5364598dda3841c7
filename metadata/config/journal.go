package config

import "time"

// JournalKey is the broker key that turns the journal on.
const JournalKey = "remote.journal.interval.ms"

// JournalInterval returns the interval that the cluster-wide overrides set, or else static. 0 means no journal.
func JournalInterval(overrides map[string]string, static time.Duration) time.Duration {
	return Layers{Cluster: overrides}.DynamicDuration(JournalKey, static)
}
