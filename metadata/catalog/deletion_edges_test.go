package catalog_test

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/request"
)

// tableOfThree returns a catalog with the segments [0, 10), [10, 20) and [20, 30).
func tableOfThree(t *testing.T) *catalogtest.Table {
	table := catalogtest.NewTable()
	table.Commit(adoption(t, table, 0, catalogtest.Segment(0), catalogtest.Segment(1), catalogtest.Segment(2)))
	return table
}

func editFor(t *testing.T, table *catalogtest.Table, ev catalog.Event) catalog.Edit {
	edit, err := catalog.Apply(catalog.Context{LeaderEpoch: 1, NowMs: 1000}, table.Summary, table, ev)
	require.NoError(t, err)
	return edit
}

func adoption(t *testing.T, to *catalogtest.Table, start cluster.Offset, add ...request.RestoredSegment) catalog.Edit {
	return editFor(t, to, catalog.AdoptedEvent{
		LeaderEpoch: 1,
		Generation:  to.Summary.Generation,
		LogStart:    start,
		RemoteEnd:   30,
		Segments:    add,
	})
}

func TestAnAdoptionForgetsExactlyTheExpiredAndOverlappedSegments(t *testing.T) {
	table := tableOfThree(t)
	first := catalogtest.Segment(0).ID
	second := catalogtest.Segment(1).ID
	rewrite := catalogtest.Segment(1)
	rewrite.ID = cluster.SegmentID{1}
	require.Empty(t, adoption(t, table, 9).Delete)
	require.Equal(t, []cluster.SegmentID{first}, adoption(t, table, 10).Delete)
	require.Equal(t, []cluster.SegmentID{second}, adoption(t, table, 9, rewrite).Delete)
	require.Equal(t, []cluster.SegmentID{first, second}, adoption(t, table, 10, rewrite).Delete)
	rewrite.Base = 0
	require.Equal(t, []cluster.SegmentID{first, second}, adoption(t, table, 10, rewrite).Delete)
}

func TestAnExpiryStepCountsOnlyWholeSegments(t *testing.T) {
	table := tableOfThree(t)
	for _, c := range []struct{ from, to, want cluster.Offset }{{0, 19, 19}, {0, 20, 10}, {9, 30, 10}, {10, 30, 20}} {
		got, err := catalog.ExpiryStep(table.Summary, table, c.from, c.to, 1)
		require.NoError(t, err)
		require.Equal(t, c.want, got, "%+v", c)
	}
}

func TestALogStartAtTheRemoteEndLeavesThatEnd(t *testing.T) {
	sum := editFor(t, tableOfThree(t), catalog.LogStartEvent{LeaderEpoch: 1, Offset: 30}).Summary
	require.Zero(t, sum.LiveCount)
	require.EqualValues(t, 30, sum.RemoteEnd)
}

func TestTheSameCleanPointChangesNothing(t *testing.T) {
	require.False(t, editFor(t, tableOfThree(t), catalog.CleanPointEvent{LeaderEpoch: 1}).Changed)
}

func TestNoSegmentIsLiveAfterTheRemoteEnd(t *testing.T) {
	table := tableOfThree(t)
	require.Len(t, maps.Collect(catalog.LiveAfter(table.Summary, table, 29)), 1)
	require.Empty(t, maps.Collect(catalog.LiveAfter(table.Summary, table, 30)))
}
