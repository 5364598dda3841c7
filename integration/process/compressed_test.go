package process

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/klauspost/compress/s2"
	"github.com/pierrec/lz4/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// packedCase is the payload of a compressed batch whose header announces three
// records, and the answer of Apache Kafka 4.4.
type packedCase struct {
	name    string
	codec   recordbatch.Codec
	payload []byte
	want    error
}

// packedRecordMax is the topic's max.decompressed.message.bytes.
const packedRecordMax = "7000000"

// rawRecords encodes one record for each offset delta, a millisecond apart.
func rawRecords(valueBytes int, deltas ...int32) []byte {
	var out []byte
	for i, delta := range deltas {
		r := kmsg.Record{TimestampDelta64: int64(i), OffsetDelta: delta, Value: make([]byte, valueBytes)}
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		out = r.AppendTo(out)
	}
	return out
}

func contentCases() []packedCase {
	good, junk := rawRecords(100, 0, 1, 2), []byte("this is neither a record nor a frame")
	huge := rawRecords(6_000_000, 0, 1, 2)
	var cases []packedCase
	for codec := recordbatch.Gzip; codec <= recordbatch.Zstd; codec++ {
		pack := func(parts ...[]byte) []byte { return codec.Compress(nil, slices.Concat(parts...)) }
		cases = append(cases, []packedCase{
			{"good", codec, pack(good), nil},
			{"junk", codec, junk, kerr.UnknownServerError},
			{"not compressed", codec, good, kerr.UnknownServerError},
			{"frame cut short", codec, pack(good)[:len(pack(good))-10], kerr.UnknownServerError},
			{"junk inside", codec, pack(junk), kerr.InvalidRecord},
			{"too few", codec, pack(rawRecords(100, 0, 1)), kerr.InvalidRecord},
			{"too many", codec, pack(rawRecords(100, 0, 1, 2, 3)), kerr.InvalidRecord},
			{"a byte after the records", codec, pack(good, []byte{0}), kerr.InvalidRecord},
			{"record cut short", codec, pack(good[:len(good)-9]), kerr.InvalidRecord},
			{"equal deltas", codec, pack(rawRecords(100, 0, 0, 0)), kerr.UnknownServerError},
			{"wild deltas", codec, pack(rawRecords(100, 70_000, -4, 1)), kerr.UnknownServerError},
			{"huge", codec, pack(huge), nil},
			{"huge and too many", codec, pack(huge, good), kerr.InvalidRecord},
			{"bomb of zeros", codec, pack(make([]byte, len(huge))), kerr.InvalidRecord},
			{"record above the bound", codec, pack(rawRecords(1, 0, 1), rawRecords(7_000_000, 2)), kerr.InvalidRecord},
		}...)
	}
	return cases
}

func framingCases(t *testing.T) []packedCase {
	const gz, snappy, lz, zstd = recordbatch.Gzip, recordbatch.Snappy, recordbatch.LZ4, recordbatch.Zstd
	good, unreadable := rawRecords(2000, 0, 1, 2), kerr.UnknownServerError
	followed := func(c recordbatch.Codec, by string) []byte { return append(c.Compress(nil, good), by...) }
	twice := func(c recordbatch.Codec) []byte { return c.Compress(c.Compress(nil, good[:50]), good[50:]) }
	flip := func(b []byte, at int) []byte {
		b[(at+len(b))%len(b)] ^= 1
		return b
	}
	var out bytes.Buffer
	through := func(w io.WriteCloser) []byte {
		_, err := w.Write(good)
		require.NoError(t, err)
		require.NoError(t, w.Close())
		return bytes.Clone(out.Next(out.Len()))
	}
	lz4With := func(options ...lz4.Option) []byte {
		w := lz4.NewWriter(&out)
		require.NoError(t, w.Apply(options...))
		return through(w)
	}
	named := gzip.NewWriter(&out)
	named.Name, named.Comment, named.Extra = "name", "comment", []byte("extra")
	// One raw zstd block in a frame that asks for a window of 2^log bytes.
	window := func(log byte) []byte {
		header := len(good)<<3 | 1
		return append([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, (log - 10) << 3, byte(header), byte(header >> 8), 0}, good...)
	}
	// An lz4 block that copies the last eight zeros and has no literals after them.
	short := rawRecords(20, 0, 1, 2)
	block := slices.Concat([]byte{0xf4, byte(len(short) - 8 - 15)}, short[:len(short)-8], []byte{1, 0, 0})
	endsInMatch := slices.Concat(followed(lz, "")[:7], []byte{byte(len(block)), 0, 0, 0}, block, make([]byte, 4))
	return []packedCase{
		{"empty", gz, nil, unreadable},
		{"two members", gz, twice(gz), nil},
		{"bytes after the frame", gz, followed(gz, "some more bytes"), nil},
		{"optional fields", gz, through(named), nil},
		{"wrong checksum", gz, flip(followed(gz, ""), -8), unreadable},
		{"wrong size", gz, flip(followed(gz, ""), -4), unreadable},

		{"empty", snappy, nil, unreadable},
		{"bare block", snappy, s2.EncodeSnappy(nil, good), nil},
		{"two streams", snappy, twice(snappy), nil},
		{"two bytes after the frame", snappy, followed(snappy, "ab"), nil},
		{"bytes after the frame", snappy, followed(snappy, "some more bytes"), unreadable},
		{"version 0", snappy, flip(followed(snappy, ""), 11), nil},
		{"s2 extensions", snappy, s2.Encode(nil, good), unreadable}, // a producer may still send it
		{"the official stream format", snappy, through(s2.NewWriter(&out, s2.WriterSnappyCompat())), unreadable},

		{"empty", lz, nil, unreadable},
		{"two frames", lz, twice(lz), kerr.InvalidRecord},
		{"bytes after the frame", lz, followed(lz, "some more bytes"), nil},
		{"optional fields", lz, lz4With(lz4.BlockChecksumOption(true), lz4.SizeOption(uint64(len(good)))), nil},
		{"wrong block checksum", lz, flip(lz4With(lz4.BlockChecksumOption(true)), -9), unreadable},
		{"wrong header checksum", lz, flip(followed(lz, ""), 6), unreadable},
		{"linked blocks", lz, append([]byte("\x04\x22\x4d\x18\x40\x40\xc0"), followed(lz, "")[7:]...), unreadable},
		{"legacy frame", lz, lz4With(lz4.LegacyOption(true)), unreadable},
		{"no end mark", lz, bytes.TrimSuffix(followed(lz, ""), make([]byte, 4)), unreadable},
		{"block ends in a match", lz, endsInMatch, unreadable},

		{"empty", zstd, nil, kerr.InvalidRecord},
		{"two frames", zstd, twice(zstd), nil},
		{"skippable frame", zstd, followed(zstd, "\x50\x2a\x4d\x18\x01\x00\x00\x00x"), nil},
		{"two bytes after the frame", zstd, followed(zstd, "ab"), unreadable},
		{"bytes after the frame", zstd, followed(zstd, "some more bytes"), unreadable},
		{"wrong checksum", zstd, flip(followed(zstd, ""), -1), unreadable},
		{"window of 128 MiB", zstd, window(27), nil},
		{"window of 256 MiB", zstd, window(28), unreadable},
	}
}

// producePacked sends every case and checks the code. It calls stored with the
// fetch response for each accepted batch. Every header understates the highest
// timestamp, which the broker has to correct.
func producePacked(
	t *testing.T,
	conn *kit.Raw,
	compression string,
	cases []packedCase,
	stored func(name string, p *kmsg.FetchResponseTopicPartition),
) {
	topic := "packed-" + compression
	created := conn.Call(&kmsg.CreateTopicsRequest{
		Version:       5,
		TimeoutMillis: 30_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic:             topic,
			NumPartitions:     1,
			ReplicationFactor: 1,
			Configs: []kmsg.CreateTopicsRequestTopicConfig{
				{Name: "max.decompressed.message.bytes", Value: new(packedRecordMax)},
				{Name: "compression.type", Value: &compression},
			},
		}},
	})
	require.Zero(t, created.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	fetch := func(offset int64) *kmsg.FetchResponseTopicPartition {
		req := kit.Fetch(12, topic, 0, offset, 1)
		req.MaxWaitMillis = 0
		return &conn.Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	}
	kit.Eventually(t, time.Minute, "the partition has a leader", func() bool { return fetch(0).ErrorCode == 0 })
	now, next := time.Now().UnixMilli(), int64(0)
	for _, c := range cases {
		name := c.codec.String() + ": " + c.name
		b := recordbatch.Batch((&kmsg.RecordBatch{
			Length:          int32(recordbatch.HeaderBytes - recordbatch.PrefixBytes + len(c.payload)),
			Magic:           2,
			Attributes:      int16(c.codec),
			LastOffsetDelta: 2,
			NumRecords:      3,
			FirstTimestamp:  now,
			MaxTimestamp:    now,
			ProducerID:      -1,
			ProducerEpoch:   -1,
			FirstSequence:   -1,
			Records:         c.payload,
		}).AppendTo(nil))
		binary.BigEndian.PutUint32(b[17:], b.ComputeCRC())
		answer := conn.Call(kit.Produce(9, topic, 0, b)).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		assert.ErrorIs(t, kerr.ErrorForCode(answer.ErrorCode), c.want, name)
		if answer.ErrorCode == 0 {
			require.Equal(t, next, answer.BaseOffset, name)
			p := fetch(next)
			assert.Equal(t, now+2, recordbatch.Batch(p.RecordBatches).MaxTimestamp(), name)
			stored(name, p)
			next += 3
		}
	}
}

func produceAllPacked(t *testing.T, conn *kit.Raw, stored func(string, *kmsg.FetchResponseTopicPartition)) {
	producePacked(t, conn, "producer", append(contentCases(), framingCases(t)...), stored)
	const gz = recordbatch.Gzip
	producePacked(t, conn, "zstd", []packedCase{
		{"junk, recompressed", gz, []byte("junk"), kerr.UnknownServerError},
		{"too few, recompressed", gz, gz.Compress(nil, rawRecords(100, 0, 1)), kerr.InvalidRecord},
		{"wild deltas, recompressed", gz, gz.Compress(nil, rawRecords(100, 70_000, -4, 1)), nil},
	}, stored)
}

func TestCompressedBatchesAreChecked(t *testing.T) {
	srv := kit.Start(t, nil)
	produceAllPacked(t, kit.Dial(t, srv.Addr), func(name string, p *kmsg.FetchResponseTopicPartition) {
		got, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, p, kgo.DefaultDecompressor(), nil)
		require.NoError(t, got.Err, name)
		require.Len(t, got.Records, 3, name)
		for i, r := range got.Records {
			require.Equal(t, p.HighWatermark-3+int64(i), r.Offset, name)
		}
	})
	require.Contains(t, srv.Log(), "refused a malformed batch")
	require.NotContains(t, srv.Log(), "level=ERROR", "a client's mistake is not the operator's")

	if kit.AllCases() { // confirms that the expected codes are Apache Kafka's
		kafka := kit.NewKafka(t, t.TempDir(), "512M", nil)
		produceAllPacked(t, kafka.Start(), func(string, *kmsg.FetchResponseTopicPartition) {})
	}
}
