package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestOnlyAnEarlierAndLowerOffsetYieldsToASavedOne(t *testing.T) {
	save := SavePoint{AtMs: 50, NextEpoch: 5}
	cuts := cluster.Cuts{{Epoch: 1004, Offset: 300}}
	for name, c := range map[string]struct {
		offset    cluster.Offset
		commitMs  int64
		nextEpoch cluster.LeaderEpoch
		yields    bool
	}{
		"from the backup":                    {250, 10, 3, true},
		"committed after the save":           {250, 51, 3, false},
		"committed with a clock that lags":   {250, 10, 1005, false},
		"equal":                              {600, 10, 0, false},
		"higher":                             {700, 10, 0, false},
		"higher and later, but below by cut": {700, 51, 5, true},
	} {
		o := CommittedOffset{
			Offset:      c.offset,
			LeaderEpoch: cluster.NoLeaderEpoch,
			CommitTime:  time.UnixMilli(c.commitMs),
			NextEpoch:   c.nextEpoch,
		}
		require.Equal(t, c.yields, o.YieldsTo(600, save, cuts), name)
	}
}

func TestAnOffsetThatTheRecoveryWillCutYields(t *testing.T) {
	save := SavePoint{AtMs: 50, NextEpoch: 5, AboveCut: true}
	o := CommittedOffset{Offset: 600, CommitTime: time.UnixMilli(10), NextEpoch: 5}
	require.True(t, o.YieldsTo(600, save, nil))
	o.CommitTime = time.UnixMilli(51)
	require.False(t, o.YieldsTo(600, save, nil), "a commit after the save goes back to the cut")
}
