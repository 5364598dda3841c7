package inventory

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

func TestOnlyALaterRewriteOfTheSameRecordsReplacesAnObject(t *testing.T) {
	type footer = segmentobject.Footer
	at := time.UnixMilli(100)
	rewrite := &footer{Base: 10, End: 30, FirstEpoch: 1, LastEpoch: 5, LeaderEpoch: 6, Created: at, Rewritten: true}
	epochs := leaderepoch.FromEntries([]leaderepoch.Entry{{Epoch: 1}, {Epoch: 5, Start: 20}})
	for name, c := range map[string]struct {
		change func(*footer)
		want   bool
	}{
		"an input":           {func(*footer) {}, true},
		"an earlier rewrite": {func(f *footer) { f.Rewritten, f.Created = true, at.Add(-1) }, true},
		"an earlier leader's fast clock": {
			func(f *footer) { f.Rewritten, f.LeaderEpoch, f.Created = true, 5, at.Add(time.Hour) }, true,
		},
		"a rewrite of the same moment":     {func(f *footer) { f.Rewritten = true }, false},
		"a later rewrite":                  {func(f *footer) { f.Rewritten, f.Created = true, at.Add(1) }, false},
		"a later leader's upload":          {func(f *footer) { f.LeaderEpoch = 7 }, false},
		"offsets past the rewrite":         {func(f *footer) { f.End, f.LastEpoch = 31, 5 }, false},
		"offsets before the rewrite":       {func(f *footer) { f.Base = 9 }, false},
		"other records under such offsets": {func(f *footer) { f.Base, f.End = 20, 30 }, false},
	} {
		old := &footer{Base: 10, End: 20, FirstEpoch: 1, LastEpoch: 1, LeaderEpoch: 6, Created: at}
		c.change(old)
		require.Equal(t, c.want, replaces(rewrite, epochs, old), name)
	}
}

func TestNoRestoredOffsetLiesPastTheEnd(t *testing.T) {
	s := StoredPartition{ReplacesCatalog: true, Manifest: &manifest.Manifest{Generation: 2, Floor: 30}}
	kept := request.RestoredSegment{SegmentSpan: request.SegmentSpan{End: 10}, FilteredAt: 30}
	chain := SegmentChain{Segments: SegmentList{NewCandidate(kept, 0)}}
	var requests []request.Request
	segments := func(add func(request.RestoredSegment) error) error { return add(kept) }
	require.NoError(t, s.RestorationOf(chain).Run(1, segments, func(r request.Request) error {
		requests = append(requests, r)
		return nil
	}))
	restore := requests[0].(request.RestoreSegments)
	require.Equal(t, cluster.Offset(10), restore.Floor)
	require.Equal(t, cluster.Offset(10), restore.Segments[0].FilteredAt)
}
