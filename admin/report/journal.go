package report

import "strandline/internal/finding"

// The subcodes of the store's warnings about the journal.
const (
	CodeJournalBehind        finding.Code = "journal-is-behind"
	CodeJournalDeletionFails finding.Code = "journal-deletion-fails"
)

// Journal describes the journal, which keeps the newest records in the store.
type Journal struct {
	// IntervalMs is remote.journal.interval.ms. It is 0 if the journal is off, but still has objects.
	IntervalMs int64 `json:"intervalMs"`
	// Unused says why the key has no effect.
	Unused string `json:"unused,omitempty"`
	// LagSeconds is how far it is behind the covered partitions at most. Behind says that the store's warnings have a
	// reason why it does not keep up.
	LagSeconds float64 `json:"lagSeconds"`
	Behind     bool    `json:"behind,omitempty"`
	Bytes      int64   `json:"bytes"`
	// NotCovered lists the topics that it leaves out.
	NotCovered []UncoveredTopic `json:"notCovered,omitempty"`
}
