package restoreddisks

import (
	"errors"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/hold"
)

var (
	// ErrStoreAhead blocks changes to a partition whose objects in the store are newer than its metadata.
	ErrStoreAhead = errors.New("the object store is ahead of the metadata, as after a restore from a backup")
	// ErrNotComparedWithStore blocks changes to a partition whose metadata has not yet been compared with the store.
	ErrNotComparedWithStore = errors.New("the metadata may be older than the object store")
)

// Pauses before a partition is compared again on the same basis.
const (
	comparisonRetryDelay           = time.Second
	recheckIntervalWhileStoreAhead = time.Minute
)

// comparisonBasis is what `tier recover` changes in the metadata of a partition that it repairs.
type comparisonBasis struct {
	epoch          cluster.LeaderEpoch
	awaitsRecovery bool
}

// storeComparison is the result of comparing a partition's objects with its metadata.
type storeComparison struct {
	ahead bool
	err   error
	basis comparisonBasis // before the comparison
	at    time.Time
}

// storeComparisons holds each partition's latest comparison with the store. It does no I/O.
type storeComparisons map[cluster.TopicPartition]storeComparison

// record saves a comparison result, and reports whether it newly shows that the store is ahead of the partition's
// metadata. A failed comparison keeps the previous value of ahead.
func (s storeComparisons) record(tp cluster.TopicPartition, c storeComparison) (storeNewlyAhead bool) {
	before := s[tp]
	if c.err != nil {
		c.ahead = before.ahead
	}
	s[tp] = c
	return c.ahead && !before.ahead
}

// writeBlockReason returns why a partition must not change, or nil.
func (s storeComparisons) writeBlockReason(tp cluster.TopicPartition) *hold.Hold {
	switch c, compared := s[tp]; {
	case !compared:
		return holdNotCompared
	case c.ahead:
		return holdStoreAhead
	case c.err != nil:
		return withFailure(holdNotCompared, c.err)
	}
	return nil
}

// due reports whether a partition should be compared with the store now. A new basis triggers a
// comparison. A partition that has matched once is not compared again.
func (s storeComparisons) due(tp cluster.TopicPartition, basis comparisonBasis, now time.Time) bool {
	switch c, compared := s[tp]; {
	case !compared:
		return true
	case c.err != nil:
		return now.Sub(c.at) >= comparisonRetryDelay
	default:
		return c.ahead && (basis != c.basis || now.Sub(c.at) >= recheckIntervalWhileStoreAhead)
	}
}
