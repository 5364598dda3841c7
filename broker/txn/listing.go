package txn

import (
	"regexp"
	"time"

	"strandline/internal/cluster"
)

// Filter selects transactional ids. A nil field selects all.
type Filter struct {
	States      map[State]bool
	ProducerIDs map[cluster.ProducerID]bool
	// OlderThanMs selects the ids whose latest transaction started more than this many ms ago. As in Kafka, that
	// transaction need not be open, and an id that has no transaction always matches.
	OlderThanMs *int64
	Pattern     *regexp.Regexp
}

// Matches reports whether an id passes every part of the filter.
func (f Filter) Matches(id string, m Metadata, now time.Time) bool {
	stateMatches := f.States == nil || f.States[m.State]
	producerMatches := f.ProducerIDs == nil || f.ProducerIDs[m.Producer.ID]
	oldEnough := f.OlderThanMs == nil || now.UnixMilli()-m.StartMs > *f.OlderThanMs
	if !stateMatches || !producerMatches || !oldEnough {
		return false
	}
	return f.Pattern == nil || f.Pattern.MatchString(id)
}

// Listing is one transactional id as ListTransactions shows it.
type Listing struct {
	ID         string
	ProducerID cluster.ProducerID
	State      State
}
