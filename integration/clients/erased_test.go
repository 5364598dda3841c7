package clients

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// erasedLog describes a partition. Each line is an object, and each word a batch with a letter for each record. The
// records x get erased. A prefix names a codec, or the end of the batch's transaction.
var erasedLog = []string{
	"xa xx b", // the first record, and a whole batch
	"x xx",    // a whole object
	"gzip:axb snappy:xa lz4:ax zstd:axxb x",
	"commit:ax commit:x abort:xb abort:x a",
	"xa",
}

// survivor is a record that the erasure must leave.
type survivor struct {
	offset          int64
	value           string
	aborted, marker bool
}

// markerValue is what kafka-go shows of a transaction's marker, which it takes for a record.
const markerValue = "\x00\x00\x00\x00\x00\x00"

// shown returns what a reader gets from an offset on, as offset=value.
func shown(left []survivor, from int64, committed, showsMarkers bool) (records []string) {
	for _, r := range left {
		hidden := (committed && r.aborted) || (r.marker && !showsMarkers)
		if r.offset >= from && !hidden {
			records = append(records, fmt.Sprintf("%d=%s", r.offset, r.value))
		}
	}
	return records
}

// writeErasedLog returns the records that must stay, and the log end offset.
func writeErasedLog(t *testing.T, s *kit.Server, topic string) (left []survivor, end int64) {
	codecs := map[string]kgo.CompressionCodec{
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	}
	for _, object := range erasedLog {
		for batch := range strings.FieldsSeq(object) {
			prefix, keys, found := strings.Cut(batch, ":")
			if !found {
				prefix, keys = "", batch
			}
			inTransaction := prefix == "commit" || prefix == "abort"
			options := []kgo.Opt{kgo.ManualFlushing(), kgo.ProducerBatchCompression(codecs[prefix])}
			if inTransaction {
				options = append(options, kgo.TransactionalID("writer"))
			}
			cl, ctx, done, err := franz{s.Addr}.client(options...)
			require.NoError(t, err)
			if inTransaction {
				require.NoError(t, cl.BeginTransaction())
			}
			written := kgo.AbortingFirstErrPromise(cl)
			for _, key := range strings.Split(keys, "") {
				value := strings.Repeat(key, 100) + fmt.Sprint(end) // so that compression pays
				cl.Produce(ctx, &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(value)}, written.Promise())
				if key != "x" {
					left = append(left, survivor{offset: end, value: value, aborted: prefix == "abort"})
				}
				end++
			}
			require.NoError(t, cl.Flush(ctx))
			require.NoError(t, written.Err())
			if inTransaction {
				require.NoError(t, cl.EndTransaction(ctx, prefix == "commit"))
				left = append(left, survivor{offset: end, value: markerValue, marker: true})
				end++
			}
			done()
			kit.Eventually(t, limit, "the marker is written", func() bool {
				_, latest, _, err := franz{s.Addr}.offsets(topic, 0, 0)
				return err == nil && latest == end
			})
		}
		_, errOut, code := s.CLI("", "tier", "flush", topic, "--timeout", "1m")
		require.Zero(t, code, errOut)
	}
	return left, end
}

// TestClientsReadAcrossErasedRecords: from any offset, each client gets exactly the records that an erasure has left.
func TestClientsReadAcrossErasedRecords(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":                     "file://" + filepath.Join(t.TempDir(), "tier"),
		"remote.log.manager.task.interval.ms":  "100",
		"remote.manifest.interval.ms":          "200",
		"remote.object.delete.delay.ms":        "300",
		"log.retention.check.interval.ms":      "200",
		"log.initial.task.delay.ms":            "0",
		"log.segment.delete.delay.ms":          "100",
		"transaction.state.log.num.partitions": "1",
	})
	const topic = "orders"
	_, errOut, code := s.CLI("", "topic", "create", topic, "--partitions", "1", "--config", "remote.storage.enable=true")
	require.Zero(t, code, errOut)
	left, end := writeErasedLog(t, s, topic)
	_, errOut, code = s.CLI("", "topic", "erase", topic, "--key", "x", "--execute", "--timeout", "2m")
	require.Zero(t, code, errOut)
	want := func(from int64, committed bool) []string { return shown(left, from, committed, false) }

	t.Run("Java", func(t *testing.T) {
		java := kit.JavaClient(t, "testdata/ReadFromOffsets.java", s.Addr, topic, fmt.Sprint(end))
		for _, committed := range []bool{false, true} {
			for from := range end {
				require.Equal(t, want(from, committed), strings.Fields(java.Hear(limit)), "from %d, %t", from, committed)
			}
		}
	})
	t.Run("librdkafka", func(t *testing.T) {
		for level, committed := range map[string]bool{"read_uncommitted": false, "read_committed": true} {
			for from := int64(0); from < end; from += min(every(), 4) {
				out, err := newKcat(t, s.Addr).(kcat).run("", "-C", "-q", "-e", "-t", topic, "-p", "0", "-o", fmt.Sprint(from),
					"-X", "isolation.level="+level, "-X", "fetch.wait.max.ms=10", "-f", `%o=%s\n`)
				require.NoError(t, err)
				require.Equal(t, want(from, committed), strings.Fields(out), "from %d, %s", from, level)
			}
		}
	})
	for _, c := range table {
		if !slices.Contains([]string{"franz-go", "kafka-go"}, c.name) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			d := c.start(t, s.Addr)
			for from := range end {
				expected := shown(left, from, false, c.name == "kafka-go")
				records, err := d.consume(topic, 0, from, len(expected), shortWait)
				require.NoError(t, err, "from %d", from)
				var got []string
				for _, r := range records {
					got = append(got, fmt.Sprintf("%d=%s", r.Offset, r.Value))
				}
				require.Equal(t, expected, got, "from %d", from)
			}
		})
	}
	t.Run("an export succeeds", func(t *testing.T) {
		out, errOut, code := s.CLI("", "consume", topic, "--offset", "2020-01-01", "--until", "2100-01-01",
			"--exit-at-end", "--isolation-level", "read_committed")
		require.Zero(t, code, errOut)
		require.Len(t, strings.Fields(out), len(want(0, true)))
	})
}
