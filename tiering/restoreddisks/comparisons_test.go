package restoreddisks

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/tiering/inventory"
)

func TestVerdictsWithholdUntilAComparisonMatches(t *testing.T) {
	var tp cluster.TopicPartition
	down := errors.New("the store is down")
	v := storeComparisons{}
	require.ErrorIs(t, v.writeBlockReason(tp).Err(), ErrNotComparedWithStore)
	for i, step := range []struct {
		seen  storeComparison
		found bool
		want  error
	}{
		{storeComparison{err: down}, false, down},
		{storeComparison{err: down, ahead: true}, false, ErrNotComparedWithStore},
		{storeComparison{ahead: true}, true, ErrStoreAhead},
		{storeComparison{ahead: true}, false, ErrStoreAhead},
		{storeComparison{err: down}, false, ErrStoreAhead},
		{storeComparison{}, false, nil},
	} {
		require.Equal(t, step.found, v.record(tp, step.seen), "step %d", i)
		require.ErrorIs(t, v.writeBlockReason(tp).Err(), step.want, "step %d", i)
	}
	require.ErrorIs(t, v.writeBlockReason(cluster.TopicPartition{Partition: 1}).Err(), ErrNotComparedWithStore)
}

func TestVerdictsSayWhenToCompareAgain(t *testing.T) {
	var tp cluster.TopicPartition
	var at time.Time
	require.True(t, storeComparisons{}.due(tp, comparisonBasis{}, at))
	failed := storeComparison{err: errors.New("the store is down")}
	for name, c := range map[string]struct {
		last  storeComparison
		epoch cluster.LeaderEpoch
		after time.Duration
		due   bool
	}{
		"a match outlasts a failover": {storeComparison{}, 1, time.Hour, false},
		"ahead, and nothing happened": {storeComparison{ahead: true}, 0, recheckIntervalWhileStoreAhead - 1, false},
		"ahead a while ago":           {storeComparison{ahead: true}, 0, recheckIntervalWhileStoreAhead, true},
		"ahead before a recovery":     {storeComparison{ahead: true}, inventory.LeaderEpochGap, 0, true},
		"failed just now":             {failed, 1, 0, false},
		"failed a while ago":          {failed, 0, comparisonRetryDelay, true},
	} {
		require.Equal(
			t,
			c.due,
			storeComparisons{tp: c.last}.due(tp, comparisonBasis{epoch: c.epoch}, at.Add(c.after)),
			name,
		)
	}
	awaited := storeComparison{ahead: true, basis: comparisonBasis{awaitsRecovery: true}}
	require.True(t, storeComparisons{tp: awaited}.due(tp, comparisonBasis{}, at), "the recovery has ended")
}
