package rules

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSnapshotsAndTagsStayAtExactlyTheirAgeLimit(t *testing.T) {
	written := time.UnixMilli(1000)
	snapshots := []Snapshot{{ID: 2, Parent: 1, Time: written}, {ID: 1, Time: written}}
	refs := []Ref{
		{Name: "main", Head: 2},
		{Name: "tag", Tag: true, Head: 2, Keep: Keep{RefAgeMs: snapshotAgeMax.Milliseconds()}},
	}
	ids, names := Expire(History, snapshots, refs, Keep{}, written.Add(snapshotAgeMax))
	require.Empty(t, ids)
	require.Empty(t, names)
	ids, names = Expire(History, snapshots, refs, Keep{}, written.Add(snapshotAgeMax+time.Millisecond))
	require.Equal(t, []int64{1}, ids)
	require.Equal(t, []string{"tag"}, names)
}
