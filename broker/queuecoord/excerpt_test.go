package queuecoord

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// jobs returns a batch whose values begin with their offsets, and whose timestamps are their offsets.
func jobs(first, count cluster.Offset, valueBytes int, options recordbatch.Options) recordbatch.Batch {
	builder := recordbatch.NewBuilder(options)
	for o := first; o < first+count; o++ {
		builder.Add(int64(o), []byte("k"), fmt.Appendf(nil, "%-*d", valueBytes, o))
	}
	b := builder.Build()
	b.SetBaseOffset(first)
	return b
}

func plainJobs(first, count cluster.Offset) recordbatch.Batch {
	return jobs(first, count, 10, recordbatch.Options{})
}

// sentFor returns the bytes that a worker gets for the locked ranges, which are pairs of a first and a last offset.
func sentFor(t *testing.T, log []byte, locked ...cluster.Offset) []byte {
	region := disk.Region{Handle: disk.NewHandle(disk.MemoryFile("log", log), func(error) {}), Bytes: int64(len(log))}
	read, err := newIndexedRead(
		readRequest(0, len(log), false), partition.ReadResult{Regions: []disk.Region{region}, Bytes: len(log)}, 1<<30)
	require.NoError(t, err)
	defer read.release()
	var deliveries []queue.Delivery
	for pair := range slices.Chunk(locked, 2) {
		deliveries = append(deliveries, queue.Delivery{OffsetRange: queue.OffsetRange{First: pair[0], End: pair[1] + 1}})
	}
	got := read.recordsFor(deliveries, new(excerpter))
	require.Equal(t, deliveries, got.Deliveries)
	return bytesIn(t, got)
}

func bytesIn(t *testing.T, got Records) (all []byte) {
	defer (&partition.ReadResult{Regions: got.Regions}).Release()
	for _, r := range got.Regions {
		b := make([]byte, r.Bytes)
		_, err := r.ReadAt(b, 0)
		require.NoError(t, err)
		all = append(all, b...)
	}
	require.Equal(t, got.Bytes, len(all))
	return all
}

// contents checks each batch and record of jobs. It returns the offsets of the records, with "|" between batches.
func contents(t *testing.T, sent []byte) string {
	var batches []string
	for len(sent) > 0 {
		b, rest, err := recordbatch.First(sent)
		require.NoError(t, err)
		require.NoError(t, b.Verify())
		var offsets []string
		for r, err := range recordbatch.NewDecoder(1 << 24).Records(b) {
			require.NoError(t, err)
			require.Equal(t, fmt.Sprint(r.Offset), string(bytes.TrimSpace(r.Value)))
			require.EqualValues(t, r.Offset, r.Timestamp)
			offsets = append(offsets, fmt.Sprint(r.Offset))
		}
		batches = append(batches, strings.Join(offsets, " "))
		sent = rest
	}
	return strings.Join(batches, "|")
}

// V7.
func TestAWorkerGetsOnlyItsLockedRecords(t *testing.T) {
	log := slices.Concat(plainJobs(0, 24), plainJobs(24, 2), plainJobs(26, 24))
	for want, locked := range map[string][]cluster.Offset{
		"0":                 {0, 0},
		"5 6 7":             {5, 7},
		"1 9 23":            {1, 1, 9, 9, 23, 23},
		"22 23|24 25|26 27": {22, 27},
		"3|49":              {3, 3, 49, 49},
		"24 25":             {24, 24},
	} {
		require.Equal(t, want, contents(t, sentFor(t, log, locked...)))
	}
}

func TestAnExcerptKeepsItsTransaction(t *testing.T) {
	producer := recordbatch.Producer{ID: 7, Epoch: 2, BaseSequence: 100}
	whole := jobs(0, 16, 10, recordbatch.Options{Producer: &producer, Transactional: true})
	excerpt := recordbatch.Batch(sentFor(t, whole, 3, 3))
	require.Equal(t, "3", contents(t, excerpt))
	require.True(t, excerpt.IsTransactional())
	require.Equal(t, whole.ProducerID(), excerpt.ProducerID())
	require.Equal(t, whole.NextOffset(), excerpt.NextOffset())
}

func TestSomeBatchesAreSentWhole(t *testing.T) {
	damaged := plainJobs(0, 24)
	damaged[len(damaged)-3] ^= 1
	compacted, _, err := new(recordbatch.Decoder).AppendFiltered(nil, plainJobs(0, 24),
		recordbatch.Filter{Keep: func(r recordbatch.KeyedRecord) bool { return r.Offset > 2 }})
	require.NoError(t, err)
	for name, whole := range map[string][]byte{
		"over an eighth":    plainJobs(0, 23),
		"compressed":        jobs(0, 24, 10, recordbatch.Options{Codec: recordbatch.Zstd}),
		"damaged elsewhere": damaged,
		"only a gap":        compacted,
		"over 4 MiB":        jobs(0, 1000, 5<<10, recordbatch.Options{}),
	} {
		require.True(t, bytes.Equal(whole, sentFor(t, whole, 0, 2)), name)
	}
}

func TestTheExcerptsOfAFetchAreBounded(t *testing.T) {
	var log []byte
	var locked []cluster.Offset
	for first := cluster.Offset(0); first < 32; first += 8 {
		log = append(log, jobs(first, 8, 300<<10, recordbatch.Options{})...)
		locked = append(locked, first, first)
	}
	require.Equal(t, "0|8|16|24 25 26 27 28 29 30 31", contents(t, sentFor(t, log, locked...)))
}

func TestAQuotaIsChargedOnlyForTheExcerpt(t *testing.T) {
	bubble(t, func(k *kit) {
		k.write(slices.Repeat([]string{"job"}, 100)...)
		p := &FetchPartition{TopicPartition: k.jobs.TopicPartition()}
		k.session("m").Fetch(k.Context(), &Fetch{
			Parts:    []*FetchPartition{p},
			Want:     FetchLimits{Records: 1, Exact: true, Bytes: 1 << 20, MinOneBatch: true},
			Deadline: time.Now().Add(time.Second),
			Quota:    &k.quota,
			Attempt:  func(try func()) { try() },
		})
		k.is(len(batchOf("job")), len(bytesIn(k.T, p.Records)))
		k.is(p.Bytes, k.quota.used)
	})
}
