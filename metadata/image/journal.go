package image

import (
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

const journalStateKey = "state"

// DefaultJournalFeature is registered by brokers that know the journal's default. Release 0.17 does not. It has no
// levels.
const DefaultJournalFeature = "strandline.default.journal"

// JournalInterval returns the interval that is set for the whole cluster, or else static. 0 means no journal.
func (i *Image) JournalInterval(static time.Duration) time.Duration {
	return config.JournalInterval(i.BrokerConfig(cluster.NoBroker), static)
}

// JournalState says what the brokers may do with the journal.
func (i *Image) JournalState() request.JournalState {
	return request.JournalState(i.configs[journalPseudoBroker][journalStateKey])
}

// JournalStateRecords returns the records that set JournalState.
func JournalStateRecords(state request.JournalState) []command.Record {
	change := command.ConfigChange{Key: journalStateKey, Value: string(state), Delete: state == request.JournalAbsent}
	return pseudoBrokerConfigRecords(journalPseudoBroker, []command.ConfigChange{change})
}
