package consume

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	ops "strandline/admin/consume"
	"strandline/admin/progress"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// pollOf returns a poll with the records. A scanner takes those that are no parcels as it does the old formats.
func pollOf(records []*kgo.Record) kgo.Fetches {
	return kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{{Records: records}}}}}}
}

// parcelsOf packs records into compressed batches, as ops.Packer delivers those.
func parcelsOf(records []*kgo.Record) (parcels []*kgo.Record) {
	for some := range slices.Chunk(records, 7) {
		b := recordbatch.NewBuilder(
			recordbatch.Options{BaseOffset: cluster.Offset(some[0].Offset), Codec: recordbatch.Snappy},
		)
		for _, r := range some {
			b.Add(1, r.Key, r.Value)
		}
		parcels = append(parcels, &kgo.Record{
			Offset: some[len(some)-1].Offset, Key: make([]byte, 8), Value: b.Build(), Headers: []kgo.RecordHeader{{}},
		})
	}
	return parcels
}

func withCores(t *testing.T, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

func noEnd(int32) int64 { return math.MaxInt64 }

// onlySchemaOne serves the schema of avroSeven.
func onlySchemaOne(w http.ResponseWriter, r *http.Request) {
	if !strings.HasSuffix(r.URL.Path, "/1") {
		w.WriteHeader(http.StatusNotFound)
		_, _ = w.Write([]byte(`{"error_code":40403,"message":"Schema not found"}`))
		return
	}
	_, _ = w.Write(
		[]byte(`{"schema":"{\"type\":\"record\",\"name\":\"r\",\"fields\":[{\"name\":\"n\",\"type\":\"int\"}]}"}`),
	)
}

func mixedRecords(random *rand.Rand) (records []*kgo.Record) {
	padding := make([]byte, 500)
	for i := range 600 {
		r := &kgo.Record{Offset: int64(i), Key: fmt.Append(nil, random.IntN(9)), Timestamp: time.UnixMilli(1)}
		for j := range padding { // it must not compress, so that there are many jobs
			padding[j] = byte(random.Uint32())
		}
		r.Value = fmt.Appendf(nil, `{"n":%d,"pad":"%x"}`, random.IntN(9), padding)
		switch kind := random.IntN(500); {
		case kind == 0:
			r.Key = []byte{0xff, 0xff}
		case kind == 1:
			r.Value = []byte{0, 0, 0, 0, 2, 14}
		case kind == 2:
			r.Value = []byte("n=7")
		case kind < 50:
			r.Value = avroSeven
		}
		records = append(records, r)
	}
	return records
}

func TestAScanOnManyCoresEndsAsOneLoopDoes(t *testing.T) {
	withCores(t, 4)
	random := rand.New(rand.NewPCG(1, 2))
	searches := [][2]string{
		{"n=7", "field"},
		{"n=x", "field"},
		{"m=7", "field"},
		{"7", "exact"},
		{"7", ""},
		{"n", "value"},
	}
	failures := 0
	for round := range 48 {
		records, search := mixedRecords(random), searches[round%len(searches)]
		count, group, decodes := random.Int64N(3)*30, []string{"", "g"}[random.IntN(2)], random.IntN(2) == 0
		start := func() (*consumeFlags, *strings.Builder) {
			f, stderr := searchFor(t, search[0], search[1], onlySchemaOne)
			f.times, f.count, f.group, f.format = ops.AllTimes, count, group, []string{`%o %v\n`, `%i %v\n`}[round/42]
			if decodes {
				f.decoder = &decoder{codec: f.searcher.codec}
			}
			require.NoError(t, f.parseFormat())
			return f, stderr
		}

		f, wantNotes := start()
		var want bytes.Buffer
		var wantErr error
		wantNext := int64(0)
		for i, printed := 0, int64(0); i < len(records) && wantErr == nil; i++ {
			var found bool
			var shown ops.DisplayRecord
			if found, wantErr = f.matches(t.Context(), records[i]); found {
				shown, wantErr = f.decodeForDisplay(t.Context(), records[i])
			}
			if wantErr != nil {
				failures++
				break
			}
			wantNext++
			if found {
				require.NoError(t, f.printRecord(&want, shown))
				if printed++; printed == count {
					wantErr = errCountReached
				}
			}
		}
		wantVerdict := f.finishSearch(t.Context(), nil)

		f, notes := start()
		var got bytes.Buffer
		g := groupReader{consumeFlags: f, out: bufio.NewWriter(&got), next: map[int32]kgo.EpochOffset{}}
		_, err := f.newScanner(true).scan(t.Context(), pollOf(parcelsOf(records)), g.endOf, g.take)
		require.NoError(t, g.out.Flush())
		require.Equal(t, fmt.Sprint(wantErr), fmt.Sprint(err), round)
		require.Equal(t, fmt.Sprint(wantVerdict), fmt.Sprint(f.finishSearch(t.Context(), nil)), round)
		require.Equal(t, wantNotes.String(), notes.String(), round)
		require.True(t, bytes.Equal(want.Bytes(), got.Bytes()), round)
		require.Equal(t, wantNext, g.next[0].Offset, "the commit in round %d", round)
	}
	require.Greater(t, failures, 3)
}

func TestWorkersRunAheadOfASlowReaderOnlyALittle(t *testing.T) {
	withCores(t, 4)
	synctest.Test(t, func(t *testing.T) {
		f := &consumeFlags{Flags: &client.Flags{}, times: ops.AllTimes, format: strings.Repeat("%v", 100)}
		require.NoError(t, f.parseFormat())
		value := make([]byte, 1000)
		records := make([]*kgo.Record, 5000) // they print 500 MB
		for i := range records {
			records[i] = &kgo.Record{Offset: int64(i), Value: value}
		}
		var before, blocked runtime.MemStats
		runtime.ReadMemStats(&before)
		enough := errors.New("enough")
		_, err := f.newScanner(true).scan(t.Context(), pollOf(records), noEnd, func(scanned) error {
			synctest.Wait()
			runtime.ReadMemStats(&blocked)
			return enough
		})
		require.ErrorIs(t, err, enough)
		allocated := blocked.TotalAlloc - before.TotalAlloc
		require.Greater(t, allocated, uint64(4*resultBytesMax), "each worker has begun a job")
		require.Less(t, allocated, uint64(60<<20))
	})
}

func TestFetchesGrowOnlyWhileTheCommandIsTheLimit(t *testing.T) {
	var s fetchSizer
	poll := pollOf([]*kgo.Record{{Value: []byte("v")}})
	require.EqualValues(t, partitionBytesMin, s.next(poll, 2*time.Millisecond, time.Millisecond))
	require.EqualValues(t, 2*partitionBytesMin, s.next(poll, time.Millisecond, time.Second))
	for range 40 {
		s.next(poll, time.Millisecond, time.Second)
	}
	require.EqualValues(t, fetchBytesMax(), s.next(poll, 2*time.Millisecond, time.Millisecond))
	require.EqualValues(t, partitionBytesMin, s.next(poll, 2*time.Second, time.Minute))
	jump := pollOf([]*kgo.Record{{Key: make([]byte, 8), Headers: []kgo.RecordHeader{{}}}})
	require.EqualValues(t, partitionBytesMin, s.next(jump, time.Millisecond, time.Second))
}

func TestProgressCountsOnlyTheOffsetsThatMustBeRead(t *testing.T) {
	p := searchProgress{bar: progress.New(io.Discard, 0, "record", 0)}
	p.expect(map[int32][]ops.Range{0: {{From: 10, End: 20}, {From: 1000, End: 1030}, {From: 5000, End: 5000}}})
	p.advance(pollOf([]*kgo.Record{{Offset: 24, Value: make([]byte, 100)}, {Offset: 999}}))
	require.Equal(t, []int64{10, 400}, []int64{p.bar.Items.Load(), p.bar.Total.Load()})
	p.advance(pollOf([]*kgo.Record{{Offset: 4999, Value: make([]byte, 50)}}))
	require.Equal(t, []int64{40, 150}, []int64{p.bar.Items.Load(), p.bar.Total.Load()})
}
