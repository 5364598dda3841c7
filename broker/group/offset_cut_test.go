package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestOffsetsAfterCuts(t *testing.T) {
	cuts := cluster.Cuts{{Epoch: 2, Offset: 100}, {Epoch: 4, Offset: 150}}
	for name, c := range map[string]struct {
		stored CommittedOffset
		want   cluster.Offset
	}{
		"before both":                    {CommittedOffset{NextEpoch: 2}, 100},
		"between them":                   {CommittedOffset{NextEpoch: 3}, 150},
		"after both, with a stale epoch": {CommittedOffset{NextEpoch: 5, LeaderEpoch: 1}, 200},
		"with its own retention":         {CommittedOffset{NextEpoch: 3, ExpireTime: time.UnixMilli(9)}, 150},
		"of the last cut's records":      {CommittedOffset{NextEpoch: 3, LeaderEpoch: 4}, 200},
		"of the first cut's records":     {CommittedOffset{NextEpoch: 1, LeaderEpoch: 2}, 150},
		"with the second cut's epoch":    {CommittedOffset{NextEpoch: 1, LeaderEpoch: 4}, 100},
		"with a made-up epoch":           {CommittedOffset{NextEpoch: 1, LeaderEpoch: 1000}, 100},
		"mirrored":                       {CommittedOffset{NextEpoch: 1, Mirrored: true}, 200},
		"of 0.8, with a stale epoch":     {CommittedOffset{LeaderEpoch: 0}, 200},
		"of 0.8, without":                {CommittedOffset{LeaderEpoch: cluster.NoLeaderEpoch}, 200},
	} {
		c.stored.Offset, c.stored.Metadata = 200, name
		parsed, err := ParseOffset(StoredOffset{CommittedOffset: c.stored}.Record("g").Value)
		require.NoError(t, err)
		got, final := parsed.AfterCuts(cuts, false)
		require.True(t, final, name)
		require.Equal(t, c.want, got.Offset, name)
		require.Equal(t, name, got.Metadata)
		require.True(t, got.Offset == 200 || got.LeaderEpoch == cluster.NoLeaderEpoch, name)
		again, _ := got.AfterCuts(cuts, false)
		require.Equal(t, got, again, "%s: a stored result is not lowered further", name)
	}
}
