package verify

import (
	"iter"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/remotelog"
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

func TestARunThatSkipsObjectsClearsOnlyWhatItRead(t *testing.T) {
	r := &verification{Request: Request{WholeStore: true}, reread: []string{"new"}}
	require.True(t, r.result(true).WholeStore)
	r.progress.Skipped = 1
	require.Equal(t, remotelog.VerifyResult{Keys: []string{"new"}}, r.result(true))
	require.Zero(t, r.result(false))
}

func TestARewriteIsANewObject(t *testing.T) {
	require.EqualValues(t, 1, writtenAt(catalog.Segment{UploadedMs: 1, ChangedMs: 9}).UnixMilli())
	require.EqualValues(t, 9, writtenAt(catalog.Segment{UploadedMs: 1, ChangedMs: 9, FilteredAt: 1}).UnixMilli())
}
