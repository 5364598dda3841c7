package verify

import (
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// growingCatalog has one segment for each offset below end, and counts the entries that are read.
type growingCatalog struct {
	watch.Catalog
	end  cluster.Offset
	read int
}

func (c *growingCatalog) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	return catalog.Summary{RemoteEnd: c.end}, true
}

func (c *growingCatalog) Live(_ cluster.TopicPartition, from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		for base := from; base < c.end; base++ {
			c.read++
			if !yield(catalog.Segment{SegmentSpan: request.SegmentSpan{Base: base, End: base + 1}}, nil) {
				return
			}
		}
	}
}

func TestTheCatalogIsReadInPagesUpToItsFirstEnd(t *testing.T) {
	for _, end := range []cluster.Offset{0, segmentsPerPage, 3*segmentsPerPage + 1} {
		c := &growingCatalog{end: end}
		r := &verification{Config: Config{Catalog: c}}
		visited := 0
		require.NoError(t, r.forEachLiveSegment(cluster.TopicPartition{}, func(s catalog.Segment) error {
			require.EqualValues(t, visited, s.Base)
			require.Less(t, c.read-visited, segmentsPerPage+10)
			visited++
			c.end++
			return nil
		}))
		require.EqualValues(t, end, visited)
	}
}
