package status

import (
	"encoding/json"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/partition"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

// datedCatalog gives every partition objects of ten offsets, whose timestamps equal those offsets. It counts the
// entries that are read.
type datedCatalog struct {
	testCatalog
	objects  cluster.Offset
	unmarked cluster.Offset // the base of an object without a timestamp bound
	read     int
}

func (c *datedCatalog) at(o cluster.Offset) (s catalog.Segment) {
	c.read++
	s.Base, s.End = o/10*10, o/10*10+10
	s.Object = request.ObjectSummary{FooterBytes: 600, MinTimestamp: int64(s.Base), MaxTimestamp: int64(s.End - 1)}
	if s.Base == c.unmarked {
		s.Object.FooterBytes = 300
	}
	return s
}

func (c *datedCatalog) FindOffset(_ cluster.TopicPartition, o cluster.Offset) (catalog.Segment, bool, error) {
	return c.at(o), o < 10*c.objects, nil
}

func (c *datedCatalog) Live(_ cluster.TopicPartition, from cluster.Offset) segmentSeq {
	return func(yield func(catalog.Segment, error) bool) {
		for base := (from + 9) / 10 * 10; base < 10*c.objects; base += 10 {
			if !yield(c.at(base), nil) {
				return
			}
		}
	}
}

func otherTimesPath(topic string, query report.OtherTimesQuery) string {
	text, _ := json.Marshal(query)
	return report.OtherTimesPath + "?" + url.Values{"topic": {topic}, "query": {string(text)}}.Encode()
}

func TestOtherTimesAreThoseThatTheCatalogRulesOut(t *testing.T) {
	bubble(t, func(k *kit) {
		k.meta.catalog = &datedCatalog{objects: 10, unmarked: 70}
		query := report.OtherTimesQuery{
			Topic:   k.topic("shop", images.Healthy(1)).Topic,
			FromMs:  39,
			UntilMs: 50,
			Ranges:  []report.OffsetRange{{From: 15, End: 200}, {Partition: 1, From: 45, End: 60}},
		}
		k.topic("payroll", images.Healthy(1))
		k.mayDescribe(map[access.ResourceType]string{access.Topic: "shop"})
		require.Equal(k, report.OtherTimes{Skip: []report.OffsetRange{
			{From: 10, End: 30}, {From: 50, End: 70}, {From: 80, End: 100}, {Partition: 1, From: 50, End: 60},
		}}, fetch[report.OtherTimes](k, otherTimesPath("shop", query)))

		require.Equal(k, http.StatusForbidden, k.get(otherTimesPath("payroll", query)).Status)
		require.Equal(k, http.StatusNotFound, k.get(otherTimesPath("", query)).Status)
		query.Ranges = make([]report.OffsetRange, report.OtherTimesRangesMax+1)
		require.Equal(k, http.StatusBadRequest, k.get(otherTimesPath("shop", query)).Status)
		query.Topic[0]++
		require.Equal(k, http.StatusNotFound, k.get(otherTimesPath("shop", query)).Status)
	})
}

func TestAMillionObjectsAreLookedUpInPages(t *testing.T) {
	bubble(t, func(k *kit) {
		const end = 5_000_000
		entries := &datedCatalog{objects: end / 10, unmarked: -1}
		k.meta.catalog = entries
		query := report.OtherTimesQuery{
			Topic:   k.topic("shop", images.Healthy(1), images.Healthy(1)).Topic,
			UntilMs: 10,
			Ranges:  []report.OffsetRange{{End: end}, {Partition: 1, End: end}},
		}
		skippedTo := map[int32]int64{0: 10, 1: 10}
		for len(query.Ranges) > 0 {
			entries.read = 0
			page := fetch[report.OtherTimes](k, otherTimesPath("shop", query))
			require.LessOrEqual(k, entries.read, otherTimesPerPage+3)
			for _, r := range page.Skip {
				require.Equal(k, skippedTo[r.Partition], r.From)
				skippedTo[r.Partition] = r.End
			}
			query.Ranges = page.Rest
		}
		require.Equal(k, map[int32]int64{0: end, 1: end}, skippedTo)
	})
}

func TestTheDiskIsAskedAboutWhatNoObjectRulesOut(t *testing.T) {
	var asked [][2]cluster.Offset
	page := otherTimesPage{
		catalog: &datedCatalog{objects: 5, unmarked: 20},
		query:   report.OtherTimesQuery{UntilMs: 10},
		disk: func(_ cluster.TopicPartition, q partition.TimeQuery) (cluster.Offset, bool) {
			asked = append(asked, [2]cluster.Offset{q.From, q.End})
			if q.End > 70 { // it gets late in the segment that starts there
				q.Skip(q.From, 70)
				return 70, false
			}
			q.Skip(q.End-2, q.End)
			return q.End, true
		},
	}
	require.NoError(t, page.add(report.OffsetRange{From: 5, End: 90}))
	require.NoError(t, page.add(report.OffsetRange{Partition: 1, End: 90}))
	require.Equal(t, [][2]cluster.Offset{{5, 10}, {20, 30}, {50, 90}}, asked)
	require.Equal(t, report.OtherTimes{
		Skip: []report.OffsetRange{{From: 8, End: 20}, {From: 28, End: 70}},
		Rest: []report.OffsetRange{{From: 70, End: 90}, {Partition: 1, End: 90}},
	}, page.OtherTimes)
}
