package recovery

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestVerdictsWithholdUntilAComparisonMatches(t *testing.T) {
	var tp cluster.TopicPartition
	down := errors.New("the store is down")
	v := verdicts{}
	require.ErrorIs(t, v.refusal(tp), ErrUncompared)
	for i, step := range []struct {
		seen  comparison
		found bool
		want  error
	}{
		{comparison{err: down}, false, down},
		{comparison{err: down, ahead: true}, false, ErrUncompared},
		{comparison{ahead: true}, true, ErrAhead},
		{comparison{ahead: true}, false, ErrAhead},
		{comparison{err: down}, false, ErrAhead},
		{comparison{}, false, nil},
	} {
		require.Equal(t, step.found, v.record(tp, step.seen), "step %d", i)
		require.ErrorIs(t, v.refusal(tp), step.want, "step %d", i)
	}
	require.ErrorIs(t, v.refusal(cluster.TopicPartition{Partition: 1}), ErrUncompared)
}

func TestVerdictsSayWhenToCompareAgain(t *testing.T) {
	var tp cluster.TopicPartition
	var at time.Time
	require.True(t, verdicts{}.due(tp, 0, at))
	failed := comparison{err: errors.New("the store is down")}
	for name, c := range map[string]struct {
		last  comparison
		epoch cluster.LeaderEpoch
		after time.Duration
		due   bool
	}{
		"a match outlasts a failover": {comparison{}, 1, time.Hour, false},
		"ahead, and nothing happened": {comparison{ahead: true}, 0, pauseWhileAhead - 1, false},
		"ahead a while ago":           {comparison{ahead: true}, 0, pauseWhileAhead, true},
		"ahead before a recovery":     {comparison{ahead: true}, leaderEpochGap, 0, true},
		"failed just now":             {failed, 1, 0, false},
		"failed a while ago":          {failed, 0, pauseAfterFailure, true},
	} {
		require.Equal(t, c.due, verdicts{tp: c.last}.due(tp, c.epoch, at.Add(c.after)), name)
	}
}
