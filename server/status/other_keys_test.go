package status

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/internal/keyhash"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/segmentobject"
)

// indexedCatalog gives every partition objects of ten offsets and 1,000 bytes. All but that at offset 30 have an index.
type indexedCatalog struct{ datedCatalog }

func (c *indexedCatalog) Live(tp cluster.TopicPartition, from cluster.Offset) segmentSeq {
	return func(yield func(catalog.Segment, error) bool) {
		for s := range c.datedCatalog.Live(tp, from) {
			s.Object = request.ObjectSummary{SegmentBytes: 1000, IndexPosition: 1000, FormatVersion: 1}
			if s.Base != 30 {
				s.Object.IndexPosition, s.Object.FormatVersion = 1040, request.KeyIndexVersion
			}
			if !yield(s, nil) {
				return
			}
		}
	}
}

// askSlowStore gets a page from a store with a latency. Offset 52 has the key, and the object at offset 70 fails.
func askSlowStore(
	t *testing.T,
	objects cluster.Offset,
	latency time.Duration,
	q report.OtherKeysQuery,
) report.OtherKeys {
	q.Probe, q.WaitMs = keyhash.Probe{Hashes: []uint64{1}}, time.Minute.Milliseconds()
	page := otherKeysPage{catalog: &indexedCatalog{datedCatalog{objects: objects}}, query: q}
	page.slots = new(keyLookupSlots).get()
	page.find = func(
		ctx context.Context, s catalog.Segment, _ segmentobject.KeyLookup,
	) ([]segmentobject.OffsetRange, error) {
		select {
		case <-time.After(latency):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		switch s.Base {
		case 50:
			return []segmentobject.OffsetRange{{From: 52, End: 54}}, nil
		case 70:
			return nil, errors.New("the store has failed")
		}
		return nil, nil
	}
	answer, err := page.build(t.Context())
	require.NoError(t, err)
	return answer
}

func TestOtherKeysAreThoseThatAnIndexRulesOut(t *testing.T) {
	for _, backward := range []bool{false, true} {
		query := report.OtherKeysQuery{Ranges: []report.OffsetRange{{From: 15, End: 200}}, Backward: backward}
		require.Equal(t, report.OtherKeys{
			Skip: []report.OffsetRange{
				{From: 10, End: 30},
				{From: 40, End: 52},
				{From: 54, End: 70},
				{From: 80, End: 100},
			},
			StoredRemainder: report.StoredRemainder{Bytes: 2200, UnindexedBytes: 1000},
		}, askSlowStore(t, 10, 0, query))
	}
}

func TestOneKeyAmongAYearsObjectsInADistantStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began, skipped := time.Now(), int64(0)
		for rest := []report.OffsetRange{{End: 500_000}}; len(rest) > 0; {
			page := askSlowStore(t, 50_000, 30*time.Millisecond, report.OtherKeysQuery{Ranges: rest})
			for _, r := range page.Skip {
				skipped += r.End - r.From
			}
			rest = page.Rest
		}
		require.EqualValues(t, 500_000-22, skipped)
		require.Less(t, time.Since(began), 15*time.Second)
	})
}

func TestAPageOfOtherKeysEndsInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		query := report.OtherKeysQuery{Ranges: []report.OffsetRange{{From: 100, End: 9000}, {Partition: 1, End: 50}}}
		rest := []report.OffsetRange{{From: 100 + 10*keyLookupSlotCount, End: 9000}, query.Ranges[1]}
		page := askSlowStore(t, 900, 6*time.Second, query)
		require.Equal(t, report.OtherKeys{Skip: []report.OffsetRange{{From: 100, End: rest[0].From}}, Rest: rest}, page)

		began := time.Now()
		page = askSlowStore(t, 900, time.Hour, query)
		require.Equal(t, otherKeysWaitMax, time.Since(began))
		require.Empty(t, page.Skip)
		require.True(t, page.Stalled)

		query = report.OtherKeysQuery{Ranges: []report.OffsetRange{{End: 9000}}, UntilFound: true}
		require.Equal(t, []report.OffsetRange{{From: 40, End: 9000}}, askSlowStore(t, 900, time.Second, query).Rest)
	})
}

func TestEachBrokerHasItsOwnSlotsForKeyLookups(t *testing.T) {
	var busy, other Reporter
	require.True(t, busy.keyLookups.get().TryAcquire(keyLookupSlotCount))
	require.False(t, busy.keyLookups.get().TryAcquire(1))
	require.True(t, other.keyLookups.get().TryAcquire(1))
}

func TestOtherKeysNeedTheRightToRead(t *testing.T) {
	bubble(t, func(k *kit) {
		k.meta.catalog = &indexedCatalog{datedCatalog{objects: 10}}
		text, _ := json.Marshal(report.OtherKeysQuery{
			Topic:  k.topic("shop", images.Healthy(1)).Topic,
			Ranges: []report.OffsetRange{{End: 100}},
		})
		path := report.OtherKeysPath + "?" + url.Values{"topic": {"shop"}, "query": {string(text)}}.Encode()
		status := func() int {
			var response report.StatusResponse
			require.NoError(k, json.Unmarshal(k.r.ResponseForClient(k.Context(), k.caller, path), &response))
			return response.Status
		}
		require.Equal(k, http.StatusOK, status())
		k.mayDescribe(map[access.ResourceType]string{access.Topic: "shop"})
		require.Equal(k, http.StatusForbidden, status())
	})
}
