package scan

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/consume"
	"strandline/admin/report"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/keyhash"
)

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// fakeLog is a partition in memory.
type fakeLog struct {
	batches []recordbatch.Batch
	aborted map[int64]abortedTransaction // by the offset of the marker
	// perObject, unless 0, is the number of batches in an object. An answer ends with its object.
	perObject int
}

// topicOf answers as a broker does: only the first batch may exceed the limit of a partition.
func topicOf(logs ...fakeLog) *Topic {
	t := &Topic{}
	for i, log := range logs {
		t.Logs = append(t.Logs, Log{
			Partition: int32(i),
			Leader:    int32(i % 2),
			End:       int64(log.batches[len(log.batches)-1].NextOffset()),
		})
	}
	t.fetch = func(
		_ context.Context, parts []consume.FetchPartition,
	) (answers []kmsg.FetchResponseTopicPartition, _ error) {
		first := true
		for _, part := range parts {
			answer := kmsg.FetchResponseTopicPartition{Partition: part.Partition}
			log := logs[part.Partition]
			next := part.Offset
			for i, b := range log.batches {
				if int64(b.NextOffset()) <= part.Offset {
					continue
				}
				if room := max(int(part.BytesMax)-len(answer.RecordBatches), 0); len(b) > room && !first {
					answer.RecordBatches = append(answer.RecordBatches, b[:room]...)
					break
				}
				answer.RecordBatches, first = append(answer.RecordBatches, b...), false
				next = int64(b.NextOffset())
				if log.perObject > 0 && (i+1)%log.perObject == 0 {
					break
				}
			}
			for marker, aborted := range logs[part.Partition].aborted {
				if marker >= part.Offset && aborted.FirstOffset < next {
					answer.AbortedTransactions = append(answer.AbortedTransactions, aborted)
				}
			}
			answers = append(answers, answer)
		}
		return answers, nil
	}
	return t
}

func batchOf(codec recordbatch.Codec, offset int64, values ...[]byte) recordbatch.Batch {
	b := recordbatch.NewBuilder(recordbatch.Options{Codec: codec, BaseOffset: cluster.Offset(offset)})
	for _, value := range values {
		b.Add(offset, nil, value)
	}
	return b.Build()
}

// randomLog has gaps, large batches, transactions and disordered timestamps. It also returns
// the committed records.
func randomLog(t *testing.T, random *rand.Rand) (log fakeLog, committed []recordbatch.Record) {
	log.aborted = map[int64]abortedTransaction{}
	offset, now := cluster.Offset(0), int64(1000)
	for range 1 + random.IntN(25) {
		offset += []cluster.Offset{0, 0, 0, 3, 1 << 33}[random.IntN(5)]
		o := recordbatch.Options{
			BaseOffset:    offset,
			Codec:         recordbatch.Codec(2 * random.IntN(2)),
			Transactional: random.IntN(3) == 0,
			Producer:      &recordbatch.Producer{ID: 7},
		}
		abort, b := o.Transactional && random.IntN(2) == 0, recordbatch.NewBuilder(o)
		for range 1 + random.IntN(12) {
			now += random.Int64N(9) - 3
			if random.IntN(2) == 0 {
				b.Add(now, nil, nil) // compaction makes a gap of it
				offset++
			}
			r := recordbatch.Record{
				Offset:    offset,
				Timestamp: now,
				Key:       []byte{byte('a' + random.IntN(4))},
				Value:     make([]byte, []int{0, 10, 10, 60 << 10}[random.IntN(4)]),
			}
			b.Add(r.Timestamp, r.Key, r.Value)
			offset++
			if !abort {
				committed = append(committed, r)
			}
		}
		compacted, _, err := new(recordbatch.Decoder).AppendFiltered(nil, b.Build(), recordbatch.Filter{
			Keep: func(r recordbatch.KeyedRecord) bool { return r.Key != nil },
		})
		require.NoError(t, err)
		log.batches = append(log.batches, compacted)
		if o.Transactional {
			marker := recordbatch.Marker{Type: recordbatch.ControlCommit}
			if abort {
				marker.Type, log.aborted[int64(offset)] = recordbatch.ControlAbort, abortedTransaction{
					ProducerID:  7,
					FirstOffset: int64(o.BaseOffset),
				}
			}
			log.batches = append(log.batches,
				recordbatch.NewMarkerBatch(recordbatch.Options{BaseOffset: offset, Producer: o.Producer}, 1<<40, marker))
			offset++
		}
	}
	return log, committed
}

// indexOf answers as a key index does. It rules out batches without a wanted offset, a few in each page.
func indexOf(
	random *rand.Rand, logs []fakeLog, wanted map[int32][]int64,
) func(context.Context, []consume.Range, report.OtherKeysQuery) (report.OtherKeys, error) {
	return func(_ context.Context, ranges []consume.Range, q report.OtherKeysQuery) (page report.OtherKeys, _ error) {
		for _, r := range ranges {
			batches := slices.DeleteFunc(slices.Clone(logs[r.Partition].batches), func(b recordbatch.Batch) bool {
				return int64(b.NextOffset()) <= r.From || int64(b.BaseOffset()) >= r.End
			})
			switch n := 1 + random.IntN(9); {
			case n >= len(batches):
			case q.Backward:
				batches = batches[len(batches)-n:]
				r.End = int64(batches[0].BaseOffset())
				page.Rest = append(page.Rest, report.OffsetRange(r))
			default:
				batches = batches[:n]
				r.From = int64(batches[n-1].NextOffset())
				page.Rest = append(page.Rest, report.OffsetRange(r))
			}
			for _, b := range batches {
				skip := report.OffsetRange{Partition: r.Partition, From: int64(b.BaseOffset()), End: int64(b.NextOffset())}
				if !slices.ContainsFunc(wanted[r.Partition], func(offset int64) bool { return contains(skip, offset) }) {
					page.Skip = append(page.Skip, skip)
				}
			}
		}
		return page, nil
	}
}

func TestASearchForAKeyFetchesOnlyWhatTheIndexLeaves(t *testing.T) {
	for _, backward := range []bool{false, true} {
		var log fakeLog
		for offset := range int64(200) {
			log.batches = append(log.batches, batchOf(recordbatch.None, offset, make([]byte, 200<<10)))
		}
		topic := topicOf(log)
		topic.askOtherKeys = indexOf(rand.New(rand.NewPCG(1, 0)), []fakeLog{log}, map[int32][]int64{0: {77}})
		q := Query{Backward: backward, Count: 10, Bytes: 1 << 40, Keys: &keyhash.Probe{}}
		q.Filter = func(v recordbatch.RecordView) bool { return v.Offset == 77 }
		if backward {
			q.From = topic.Seek(t.Context(), client.Position{Kind: client.AtLatest})
		}
		p, err := topic.Scan(t.Context(), q)
		require.NoError(t, err)
		require.Len(t, p.Records, 1)
		require.Equal(t, AtEnd, p.Ending)
		require.EqualValues(t, 200, p.Passed)
		require.Less(t, p.Bytes, int64(1<<20))

		topic.askOtherKeys = func(context.Context, []consume.Range, report.OtherKeysQuery) (report.OtherKeys, error) {
			return report.OtherKeys{}, client.ErrStatusUnsupported
		}
		p, err = topic.Scan(t.Context(), q)
		require.NoError(t, err)
		require.Len(t, p.Records, 1, "a failed lookup only makes the scan read more")
	}
}

func TestPagesShowEachRecordOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(30) {
			random := rand.New(rand.NewPCG(seed, 0))
			q := Query{Backward: seed%2 == 0, Count: 1 + random.IntN(30), Bytes: []int64{1, 300 << 10, 1 << 40}[seed%3]}
			if seed%5 < 2 {
				q.Filter = filterOf(t, "exact", "a")
			}
			logs, want, got := make([]fakeLog, 1+random.IntN(4)), map[int32][]int64{}, map[int32][]int64{}
			for p := range logs {
				var records []recordbatch.Record
				logs[p], records = randomLog(t, random)
				logs[p].perObject = random.IntN(3)
				for _, r := range records {
					if r.Offset >= 2 && (q.Filter == nil || string(r.Key) == "a") {
						want[int32(p)] = append(want[int32(p)], int64(r.Offset))
					}
				}
			}
			topic := topicOf(logs...)
			if q.Filter != nil && seed%10 < 5 {
				q.Keys, topic.askOtherKeys = &keyhash.Probe{}, indexOf(random, logs, want)
			}
			for i := range topic.Logs {
				topic.Logs[i].Start = min(2, topic.Logs[i].End) // within a batch, as after DeleteRecords
			}
			if q.Backward {
				q.From = topic.Seek(t.Context(), client.Position{Kind: client.AtLatest})
			}
			for {
				p, err := topic.Scan(t.Context(), q)
				require.NoError(t, err)
				require.Empty(t, p.Failed)
				require.LessOrEqual(t, len(p.Records), q.Count)
				for _, r := range p.Records {
					got[r.Partition] = append(got[r.Partition], r.Offset)
				}
				if q.Filter == nil && q.Bytes == 1<<40 && len(want) > 0 {
					require.NotEmpty(t, p.Records, "seed %d: a link led to an empty page", seed)
				}
				q.From, err = ParseCursor(p.To.String())
				if p.Ending == AtEnd {
					break
				}
				require.NoError(t, err)
				require.Positive(t, p.Passed, "seed %d", seed)
				require.NotEqual(t, OutOfTime, p.Ending, "seed %d", seed)
			}
			for _, offsets := range got {
				if q.Backward {
					slices.Reverse(offsets)
				}
			}
			require.Equal(t, want, got, "seed %d", seed)
		}
	})
}

func TestABackwardSearchReadsEachObjectAboutOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ partitions, batchBytes, perObject int }{
			{1, 60_000, 1}, {1, 6000, 10}, {3, 15_000, 4}, {1, 2000, 1}, {1, 15_000, 0},
		} {
			random, stored := rand.New(rand.NewPCG(1, 0)), 0
			logs := make([]fakeLog, c.partitions)
			for p := range logs {
				logs[p].perObject = c.perObject
				for offset := range int64(min(8<<20/c.batchBytes, 1000)) {
					value := make([]byte, (c.batchBytes/2+random.IntN(c.batchBytes))/10)
					b := batchOf(recordbatch.None, 10*offset, slices.Repeat([][]byte{value}, 10)...)
					logs[p].batches = append(logs[p].batches, b)
					stored += len(b)
				}
			}
			topic, read := topicOf(logs...), 0
			fetch := topic.fetch
			topic.fetch = func(
				ctx context.Context, parts []consume.FetchPartition,
			) ([]kmsg.FetchResponseTopicPartition, error) {
				answers, err := fetch(ctx, parts)
				for _, a := range answers {
					read += len(a.RecordBatches)
				}
				return answers, err
			}
			p, _ := topic.Scan(t.Context(), Query{
				From:     topic.Seek(t.Context(), client.Position{Kind: client.AtLatest}),
				Backward: true,
				Count:    50,
				Filter:   filterOf(t, "", "absent"),
				Bytes:    1 << 40,
			})
			require.Equal(t, AtEnd, p.Ending)
			require.Less(t, float64(read)/float64(stored), 1.3, "%+v", c)
		}
	})
}

func TestPartitionsMergeByTimeAndThePreviousPageIsTheSame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs := make([]fakeLog, 3)
		for offset := range int64(20) {
			for p := range int(1 + offset%3) {
				logs[p].batches = append(logs[p].batches, batchOf(recordbatch.None, offset, nil))
			}
		}
		topic := topicOf(logs...)
		first, _ := topic.Scan(t.Context(), Query{Count: 5, Bytes: 1 << 20})
		var order []string
		for _, r := range first.Records {
			order = append(order, fmt.Sprint(r.Partition, ":", r.Offset))
		}
		require.Equal(t, []string{"0:0", "0:1", "1:1", "0:2", "1:2"}, order)
		back, _ := topic.Scan(t.Context(), Query{From: first.To, Backward: true, Count: 5, Bytes: 1 << 20})
		slices.Reverse(back.Records)
		require.Equal(t, first.Records, back.Records)
		require.Equal(t, AtEnd, back.Ending)
	})
}

func TestDecompressionIsBoundedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := fakeLog{batches: []recordbatch.Batch{batchOf(recordbatch.Zstd, 0, make([]byte, BatchBytesMax), nil)}}
		for offset := range int64(10) {
			log.batches = append(log.batches, batchOf(recordbatch.Zstd, 2+offset, make([]byte, 1<<20)))
		}
		p, _ := topicOf(log).Scan(t.Context(), Query{Count: 50, Bytes: BatchBytesMax + 3<<20, Keep: RecordLimits{Bytes: 8}})
		require.Equal(t, OutOfBytes, p.Ending)
		require.Equal(t, Cursor{5}, p.To)
		require.Equal(t, Record{Last: 1, Err: errTooLarge}, p.Records[0])
		require.Equal(t, Field{Bytes: make([]byte, 8), Size: 1 << 20}, p.Records[1].Value)
	})
}

func TestScanEndsWithItsTimeOrItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log fakeLog
		for offset := range int64(10) {
			log.batches = append(log.batches, batchOf(recordbatch.None, offset, make([]byte, 1<<20)))
		}
		topic, fetches := topicOf(log), 0
		fetch := topic.fetch
		topic.fetch = func(
			ctx context.Context, parts []consume.FetchPartition,
		) ([]kmsg.FetchResponseTopicPartition, error) {
			fetches++
			time.Sleep(400 * time.Millisecond)
			return fetch(ctx, parts)
		}
		q := Query{Count: 50, Filter: filterOf(t, "", "absent"), Bytes: 1 << 30, Time: time.Second}
		p, _ := topic.Scan(t.Context(), q)
		require.Equal(t, OutOfTime, p.Ending)
		require.Equal(t, Cursor{3}, p.To, "the last Fetch is not wasted")

		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		defer cancel()
		q.Time, fetches = 0, 0
		_, err := topic.Scan(ctx, q)
		require.Error(t, err)
		require.Equal(t, 2, fetches)
	})
}

func TestFailedPartitionKeepsItsPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := fakeLog{batches: []recordbatch.Batch{batchOf(recordbatch.None, 0, nil, nil)}}
		topic := topicOf(log, log)
		fetch := topic.fetch
		topic.fetch = func(
			ctx context.Context, parts []consume.FetchPartition,
		) ([]kmsg.FetchResponseTopicPartition, error) {
			if parts[0].Partition == 0 { // its store hangs
				time.Sleep(500 * time.Millisecond)
				return []kmsg.FetchResponseTopicPartition{{}}, nil
			}
			return fetch(ctx, parts)
		}
		p, _ := topic.Scan(t.Context(), Query{Count: 50, Bytes: 1 << 20})
		require.Equal(t, Cursor{0, 2}, p.To)
		require.Len(t, p.Records, 2)
		require.ErrorIs(t, p.Failed[0].Err, kerr.RequestTimedOut)
	})
}

func TestSearchAndKeep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := recordbatch.NewBuilder(recordbatch.Options{})
		b.Add(1, []byte("user-7"), []byte("paid"), recordbatch.Header{Key: "null"},
			recordbatch.Header{Key: "trace", Value: []byte("abc")})
		topic := topicOf(fakeLog{batches: []recordbatch.Batch{b.Build()}})
		for query, want := range map[string]bool{
			"key user":       true,
			"key paid":       false,
			"exact user":     false,
			"exact user-7":   true,
			"value ai":       true,
			"value abc":      false,
			"header tra":     true,
			"header trace=b": true,
			"header null=b":  false,
			"header user":    false,
			" abc":           true,
			" PAID":          false,
		} {
			place, text, _ := bytes.Cut([]byte(query), []byte(" "))
			p, _ := topic.Scan(t.Context(), Query{Count: 1, Filter: filterOf(t, string(place), string(text))})
			require.Equal(t, want, len(p.Records) == 1, query)
		}
		p, _ := topic.Scan(t.Context(), Query{Count: 1, Keep: RecordLimits{Bytes: 10, Headers: 5}})
		require.Equal(t, []Header{
			{Name: Field{Bytes: []byte("null"), Size: 4}},
			{Field{Bytes: []byte("trace"), Size: 5}, Field{Bytes: []byte("a"), Size: 3}},
		}, p.Records[0].Headers)
	})
}

// filterOf returns a filter for records without schemas.
func filterOf(t *testing.T, place, text string) Filter {
	filter, _, err := NewSearchFilter(place, text, func([]byte) *Decoded { return nil })
	require.NoError(t, err)
	return filter
}

func TestAFailedPartitionsOffsetsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := fakeLog{perObject: 1}
		for offset := range int64(10) {
			log.batches = append(log.batches, batchOf(recordbatch.None, offset, nil))
		}
		topic := topicOf(log, log)
		fetch := topic.fetch
		topic.fetch = func(
			ctx context.Context, parts []consume.FetchPartition,
		) ([]kmsg.FetchResponseTopicPartition, error) {
			if parts[0].Partition == 0 && parts[0].Offset == 3 {
				return nil, kerr.KafkaStorageError
			}
			return fetch(ctx, parts)
		}
		q := Query{Count: 5, Filter: filterOf(t, "", "absent"), Bytes: 1 << 20}
		p, _ := topic.Scan(t.Context(), q)
		require.Equal(t, []int64{13, 0, 7}, []int64{p.Passed, p.Ahead, p.Unread})
		require.False(t, p.Uncounted)

		topic.Logs[1].Err = errNoLeaderAnswers
		p, _ = topic.Scan(t.Context(), q)
		require.Equal(t, []int64{3, 0, 7}, []int64{p.Passed, p.Ahead, p.Unread})
		require.True(t, p.Uncounted)
	})
}

func TestAFullPageOfMatchesEndsOnlyAtAFurtherMatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := fakeLog{perObject: 1}
		for offset, value := range []string{"a", "a", "b", "b", "a", "b"} {
			log.batches = append(log.batches, batchOf(recordbatch.None, int64(offset), []byte(value)))
		}
		topic := topicOf(log)
		fetch := topic.fetch
		topic.fetch = func(
			ctx context.Context, parts []consume.FetchPartition,
		) ([]kmsg.FetchResponseTopicPartition, error) {
			time.Sleep(time.Second)
			return fetch(ctx, parts)
		}
		for _, c := range []struct {
			query Query
			want  StopReason
			to    int64
		}{
			{Query{Count: 3}, AtEnd, 6},
			{Query{Count: 2}, PageFull, 4},
			{Query{Count: 2, Time: 3 * time.Second}, OutOfTime, 3},
			{Query{From: Cursor{3}}, PageFull, 4},
			{Query{From: Cursor{5}}, AtEnd, 6},
		} {
			c.query.Filter, c.query.Bytes = filterOf(t, "", "a"), 1<<20
			p, _ := topic.Scan(t.Context(), c.query)
			require.Len(t, p.Records, c.query.Count)
			require.Equal(t, c.want, p.Ending, "%+v", c)
			require.Equal(t, Cursor{c.to}, p.To, "%+v", c)
		}
	})
}
