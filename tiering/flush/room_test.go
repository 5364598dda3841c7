package flush

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
)

func TestFullDiskAsksForUploadsThatFreeEnough(t *testing.T) {
	half := partition.Status{Tiered: true, RemoteEndOffset: 3, LogEndOffset: 7, LocalBytes: fullDiskFlushMinBytes / 2}
	untiered, saved := half, half
	untiered.Tiered, saved.RemoteEndOffset = false, 9
	require.Empty(t, flushItemsForUnsavedRecords([]partition.Status{half, untiered, saved}))
	require.Equal(t, []Item{{Sealed: true, End: 7}, {Sealed: true, End: 7}},
		flushItemsForUnsavedRecords([]partition.Status{half, untiered, saved, half}))
}

func TestAFollowerOnALowDiskAsksForNoSeal(t *testing.T) {
	require.Equal(t, []Item{{Sealed: true}}, noticesOfLowDisks([]partition.Status{
		{Tiered: true, LogEndOffset: 7},
		{Tiered: true, LogEndOffset: 7, Leading: true},
		{Tiered: true, LogEndOffset: 7, RemoteEndOffset: 7},
		{LogEndOffset: 7},
	}))
}

func TestAnUntieredFollowerTellsItsLeaderOfAFullDisk(t *testing.T) {
	require.Equal(t, []Item{{Sealed: true}}, noticesOfUntieredFollowers([]partition.Status{
		{LocalBytes: 1},
		{LocalBytes: 1, Leading: true},
		{LocalBytes: 1, Tiered: true},
		{},
	}))
}
