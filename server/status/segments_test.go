package status

import (
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
)

// agedCatalog gives every partition segments of one offset, of which the oldest have expired. It counts the entries
// that the real catalog would read.
type agedCatalog struct {
	testCatalog
	total, expired int
	twin           int // the offset that also has a replaced segment; 0: none
	read           int
}

type segmentSeq = iter.Seq2[catalog.Segment, error]

func (c *agedCatalog) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	return catalog.Summary{LiveCount: int64(c.total - c.expired), DeadCount: int64(c.expired)}, true
}

func (c *agedCatalog) between(from, to int) segmentSeq {
	return func(yield func(catalog.Segment, error) bool) {
		for i := from; i < to; i++ {
			c.read++
			s := catalog.Segment{State: catalog.Replaced}
			s.ID = cluster.SegmentID{byte(i >> 8), byte(i)}
			s.Base = cluster.Offset(i)
			if i > 0 && i == c.twin && !yield(s, nil) {
				return
			}
			s.State = catalog.Live
			if !yield(s, nil) {
				return
			}
		}
	}
}

func (c *agedCatalog) Live(_ cluster.TopicPartition, from cluster.Offset) segmentSeq {
	return c.between(max(int(from), c.expired), c.total)
}

func (c *agedCatalog) NonLive(_ cluster.TopicPartition, from cluster.SegmentID) segmentSeq {
	return c.between(int(from[0])<<8|int(from[1]), c.expired)
}

func (c *agedCatalog) Segments(_ cluster.TopicPartition, from cluster.Offset) segmentSeq {
	c.read += c.expired
	return c.between(int(from), c.total)
}

// listByPages returns all segments, and calls afterPage after each page.
func listByPages(k *kit, afterPage func()) (all []report.TierSegment) {
	for from := new(report.SegmentCursor); from != nil; {
		cursor, err := json.Marshal(from)
		require.NoError(k, err)
		page := fetch[report.SegmentPage](k, report.SegmentsPath+"?from="+url.QueryEscape(string(cursor)))
		all = append(all, page.Segments...)
		from = page.Next
		afterPage()
	}
	return all
}

func distinctSegments(all []report.TierSegment) int {
	seen := map[report.TierSegment]bool{}
	for _, s := range all {
		seen[s] = true
	}
	return len(seen)
}

func TestAPageOfSegmentsCostsTheSameAtAnyAge(t *testing.T) {
	for _, c := range []agedCatalog{
		{},
		{total: 900, expired: 5},
		{total: 9000, expired: 5, twin: segmentsPerPage - 1},
		{total: 9000, expired: 4500},
	} {
		t.Run(fmt.Sprint(c.total, "-", c.expired), func(t *testing.T) {
			bubble(t, func(k *kit) {
				k.meta.catalog, k.r.Parts = &c, &BrokerParts{}
				k.topic("a", leaderless(1), leaderless(1))
				k.topic("b", leaderless(1))
				all := listByPages(k, func() {
					require.LessOrEqual(k, c.read, segmentsPerPage+20)
					c.read = 0
				})
				require.Equal(k, 3*(c.total+min(c.twin, 1)), len(all))
				require.Equal(k, len(all), distinctSegments(all))
			})
		})
	}
}

func TestATrimBetweenPagesHidesNoSegment(t *testing.T) {
	bubble(t, func(k *kit) {
		c := &agedCatalog{total: 6000}
		k.meta.catalog, k.r.Parts = c, &BrokerParts{}
		k.topic("a", leaderless(1))
		require.Equal(k, c.total, distinctSegments(listByPages(k, func() { c.expired = 5000 })))
	})
}

func TestWithoutACursorTheListIsWhole(t *testing.T) {
	bubble(t, func(k *kit) {
		k.meta.catalog, k.r.Parts = &agedCatalog{total: 2100}, &BrokerParts{}
		require.Equal(k, "[]", string(k.get(report.SegmentsPath).Body))
		k.topic("a", leaderless(1))
		k.topic("b", leaderless(1))
		paged := listByPages(k, func() {})
		require.True(k, slices.Equal(paged, fetch[[]report.TierSegment](k, report.SegmentsPath)))

		w := httptest.NewRecorder()
		k.r.Handlers()[report.SegmentsPath].ServeHTTP(w, httptest.NewRequest(http.MethodGet, report.SegmentsPath, nil))
		var streamed []report.TierSegment
		require.NoError(k, json.Unmarshal(w.Body.Bytes(), &streamed))
		require.True(k, slices.Equal(paged, streamed))
	})
}

func TestACursorShowsNoHiddenTopic(t *testing.T) {
	bubble(t, func(k *kit) {
		k.meta.catalog, k.r.Parts = &agedCatalog{total: segmentsPerPage}, &BrokerParts{}
		k.topic("a", leaderless(1))
		k.topic("hidden", leaderless(1))
		k.mayDescribe(map[access.ResourceType]string{access.Cluster: access.ClusterName, access.Topic: "a"})
		require.Nil(k, fetch[report.SegmentPage](k, report.SegmentsPath+`?from={}`).Next)
		require.Empty(k, fetch[report.SegmentPage](k, report.SegmentsPath+`?from={"topic":"hidden"}`).Segments)
		require.Equal(k, http.StatusBadRequest, k.get(report.SegmentsPath+"?from=x").Status)
	})
}
