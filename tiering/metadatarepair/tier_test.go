package metadatarepair

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

// R3.
func TestWhereAnObjectOfTheLocalLogCanEnd(t *testing.T) {
	for name, c := range map[string]struct {
		base, end, floor cluster.Offset
		fits             bool
	}{
		"with a segment":                      {0, 100, 0, true},
		"after the active segment's base":     {200, 250, 0, true},
		"within a sealed segment":             {0, 150, 300, false},
		"merged with later records":           {0, 300, 300, true},
		"merged, but no manifest says so":     {0, 300, 0, false},
		"merged, but the floor ends below it": {100, 300, 100, false},
	} {
		object := request.RestoredSegment{SegmentSpan: request.SegmentSpan{Base: c.base, End: c.end}}
		part := &partitionPlan{bases: []cluster.Offset{0, 100, 200}}
		part.ReplacesCatalog, part.Manifest = true, &manifest.Manifest{Floor: c.floor}
		require.Equal(t, c.fits, part.fitsSegments(object), name)

		interrupted := &partitionPlan{bases: part.bases}
		interrupted.Summary.Floor = c.floor
		require.Equal(t, c.fits, interrupted.fitsSegments(object), name)
	}
}
