package config

import "time"

// JournalKey is the broker key that turns the journal on.
const JournalKey = "remote.journal.interval.ms"

const (
	journalIntervalMin = 100 * time.Millisecond
	journalIntervalMax = time.Hour
)

// JournalInterval returns the interval that the cluster-wide overrides set, or else static. 0 means no journal.
func JournalInterval(overrides map[string]string, static time.Duration) time.Duration {
	interval := Layers{Cluster: overrides}.DynamicDuration(JournalKey, static)
	if interval == 0 {
		return 0
	}
	return min(max(interval, journalIntervalMin), journalIntervalMax)
}

// SetsJournal reports whether the cluster-wide overrides or the node's file set the journal's interval.
func (b *Broker) SetsJournal(overrides map[string]string) bool {
	return overrides[JournalKey] != "" || b.Static[JournalKey] != ""
}
