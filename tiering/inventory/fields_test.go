package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/fieldtest"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

// These tests take a segment through each conversion between two catalogs. The codecs on that way have their own tests.

func TestARecoveredSegmentKeepsEveryField(t *testing.T) {
	want, found := segmentFromAnotherCatalog()
	got := applyToAnEmptyCatalog(t, want, catalog.RestoredEvent{LeaderEpoch: want.StartEpoch, Segment: found})
	require.Equal(t, want, got, fieldtest.Guide)
}

func TestAnAttachedSegmentKeepsEveryField(t *testing.T) {
	want, found := segmentFromAnotherCatalog()
	got := applyToAnEmptyCatalog(t, want, catalog.AdoptedEvent{
		LeaderEpoch: want.StartEpoch,
		RemoteEnd:   found.End,
		Segments:    []request.RestoredSegment{found},
	})
	want.FilteredAt = 0 // an attached cluster does not compact
	want.Generation = 1 // it counts its own changes of the list
	require.Equal(t, want, got, fieldtest.Guide)
}

// segmentFromAnotherCatalog returns a live segment, and what a reader of its manifest finds.
func segmentFromAnotherCatalog() (catalog.Segment, request.RestoredSegment) {
	s := fieldtest.Full(catalog.Segment{})
	s.Base = 0
	s.Object.ObjectBytes = 4 * s.Object.IndexPosition
	s.Object.SavedBytes = 1
	// No manifest has the following fields. The new catalog sets them, to these values.
	s.StartEpoch = s.Object.LastEpoch + 1
	s.State = catalog.Live
	s.Abandoned = false
	s.DeadlineMs = s.ChangedMs
	s.PrefixMaxTimestamp = s.Object.MaxTimestamp

	found := segmentToRestore(manifest.Layout{Location: s.Location}, manifest.FromCatalog(s))
	return s, NewCandidate(found, 0).Unpack()
}

// applyToAnEmptyCatalog applies an event in the leader epoch and at the time of want, and returns the new segment.
func applyToAnEmptyCatalog(t *testing.T, want catalog.Segment, ev catalog.Event) catalog.Segment {
	t.Helper()
	table := catalogtest.NewTable()
	edit, err := catalog.Apply(catalog.Context{LeaderEpoch: want.StartEpoch, NowMs: want.ChangedMs},
		table.Summary, table, ev)
	require.NoError(t, err)
	require.Len(t, edit.Put, 1)
	return edit.Put[0]
}
