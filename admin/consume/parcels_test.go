package consume

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// batchOfTen has ten records from an offset on.
func batchOfTen(base int64, o recordbatch.Options) recordbatch.Batch {
	o.BaseOffset, o.LeaderEpoch = cluster.Offset(base), 3
	b := recordbatch.NewBuilder(o)
	for i := range 10 {
		key := [][]byte{nil, {}, []byte("k")}[i%3]
		headers := []recordbatch.Header{{Key: fmt.Sprint("h", i/4), Value: key}, {Key: "z"}}
		b.Add(1000-int64(i), key, bytes.Repeat(key, 100*i), headers[:i%3]...)
	}
	return b.Build()
}

// process is what the client library makes of a partition's batches.
func process(from int64, batches []byte) (kgo.FetchPartition, int64) {
	answer := kmsg.FetchResponseTopicPartition{
		RecordBatches:       batches,
		AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 9}},
	}
	opts := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted(), Topic: "t"}
	return kgo.ProcessFetchPartition(opts, &answer, kgo.DefaultDecompressor(), nil)
}

func processPacked(p *Packer, from int64, batches []byte) (kgo.FetchPartition, int64) {
	p.positions.Store(int32(0), from)
	return process(from, p.appendPacked(nil, 0, batches))
}

func describeRecord(r *kgo.Record) string {
	return fmt.Sprintf("%#v %#v %#v %v", r.Key, r.Value, r.Headers,
		[]any{r.Topic, r.Offset, r.Timestamp, r.Attrs, r.LeaderEpoch, r.ProducerID, r.ProducerEpoch})
}

func TestParcelsHoldWhatTheClientLibraryWouldDeliver(t *testing.T) {
	log := slices.Concat(
		batchOfTen(0, recordbatch.Options{Codec: recordbatch.LZ4}),
		batchOfTen(10, recordbatch.Options{Transactional: true, Producer: &recordbatch.Producer{ID: 9}}),
		batchOfTen(
			20,
			recordbatch.Options{Codec: recordbatch.Zstd, Transactional: true, Producer: &recordbatch.Producer{ID: 8}},
		),
		recordbatch.NewEmptyBatch(30, 35, 3, 0),
		batchOfTen(40, recordbatch.Options{Codec: recordbatch.Gzip, LogAppendTime: true, AppendTimestamp: 77}),
		batchOfTen(50, recordbatch.Options{}),
	)
	damaged := slices.Clone(log)
	damaged[len(damaged)-1]++
	for name, batches := range map[string][]byte{"whole": log, "cut": log[:len(log)-5], "damaged": damaged} {
		for _, from := range []int64{0, 4, 25} {
			plain, wantNext := process(from, batches)
			var want, got []string
			for _, r := range plain.Records {
				want = append(want, describeRecord(r))
			}
			packed, next := processPacked(&Packer{}, from, batches)
			var u Unpacker
			for _, parcel := range packed.Records {
				for r, err := range u.Records(parcel, math.MaxInt64, nil) {
					require.NoError(t, err)
					got = append(got, describeRecord(r))
				}
			}
			require.Equal(t, want, got, name)
			require.Equal(t, wantNext, next, name)
			require.Equal(t, fmt.Sprint(plain.Err), fmt.Sprint(packed.Err), name)
		}
	}
}

func TestTheClientJumpsToTheNextWantedRange(t *testing.T) {
	p := &Packer{Wanted: map[int32][]Range{0: {{From: 0, End: 10}, {From: 1 << 40, End: 1<<40 + 1}}}}
	log := slices.Concat(batchOfTen(0, recordbatch.Options{}), batchOfTen(10, recordbatch.Options{}))
	packed, next := processPacked(p, 0, append(log, log[:70]...))
	require.NoError(t, packed.Err)
	require.EqualValues(t, 1<<40, next)
	require.Len(t, packed.Records, 3)
	for i, parcel := range packed.Records {
		require.Equal(t, i > 0, IsJump(parcel))
	}

	log[70]++
	packed, next = processPacked(p, 0, log)
	require.Error(t, packed.Err)
	require.Zero(t, next, "a jump must not pass a damaged batch")
}

func TestAConnectionPacksFetchesAndTellsWhereTheirRangesEnd(t *testing.T) {
	for _, version := range []int16{6, 12, 17} {
		near, far := net.Pipe()
		conn := (&Packer{Wanted: map[int32][]Range{2: {{From: 4, End: 10}, {From: 50, End: 60}}}}).Wrap(near)
		sent := kmsg.NewPtrFetchRequest()
		sent.Version = version
		sent.Topics = []kmsg.FetchRequestTopic{
			{Partitions: []kmsg.FetchRequestTopicPartition{{Partition: 2, FetchOffset: 4}}},
		}
		// Both headers have a correlation id, and then an empty list of tags in flexible versions.
		tags := map[bool][]byte{true: {0}}[sent.IsFlexible()]
		readFrame := func(from net.Conn, headerBytes int) []byte {
			var size uint32
			require.NoError(t, binary.Read(from, binary.BigEndian, &size))
			frame := make([]byte, size)
			_, err := io.ReadFull(from, frame)
			require.NoError(t, err)
			return frame[headerBytes+len(tags):]
		}

		go func() { _, _ = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, sent, 7)) }()
		received := kmsg.FetchRequest{Version: version}
		require.NoError(t, received.ReadFrom(readFrame(far, 10)))
		if sent.IsFlexible() {
			end := extension.TagOf(&received.Topics[0].Partitions[0].UnknownTags)
			require.EqualValues(t, 10, binary.BigEndian.Uint64(end))
		}

		answer := kmsg.FetchResponse{Version: version, Topics: []kmsg.FetchResponseTopic{
			{
				Partitions: []kmsg.FetchResponseTopicPartition{
					{Partition: 2, RecordBatches: batchOfTen(0, recordbatch.Options{})},
				},
			},
		}}
		frame := kbin.AppendBytes(nil, answer.AppendTo(append([]byte{0, 0, 0, 7}, tags...)))
		go func() { _, _ = far.Write(frame) }()
		packed := kmsg.FetchResponse{Version: version}
		require.NoError(t, packed.ReadFrom(readFrame(conn, 4)))
		parcels, next := process(4, packed.Topics[0].Partitions[0].RecordBatches)
		require.EqualValues(t, 50, next)
		require.EqualValues(t, 4, binary.BigEndian.Uint64(parcels.Records[0].Key))
	}
}

func TestALargeBatchIsExpandedOnlyWithPermission(t *testing.T) {
	packed, _ := processPacked(&Packer{}, 0, batchOfTen(0, recordbatch.Options{Codec: recordbatch.Snappy}))
	for _, c := range []struct {
		bytesMax, asks, records int
		permitted               bool
	}{{1 << 20, 0, 7, false}, {100, 1, 7, true}, {100, 1, 0, false}} {
		u, asks, records := Unpacker{BytesMax: c.bytesMax}, 0, 0
		for _, err := range u.Records(packed.Records[0], 7, func() bool { asks++; return c.permitted }) {
			require.NoError(t, err)
			records++
		}
		require.Equal(t, []int{c.asks, c.records}, []int{asks, records})
	}
}
