package cost

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

// batchShape is what one kind of producer sends.
type batchShape struct {
	name    string
	codec   recordbatch.Codec
	records int
	value   func(*rand.Rand) []byte
}

// compression measures three kinds of batches without and with remote.compression.type=zstd. Rates and CPU times
// count the bytes of the log. Above 1 GiB, a part of the upload is a backlog and stays plain.
func compression(b *testing.B, size int) {
	for _, shape := range []batchShape{
		{name: "SingleJSON", records: 1, value: shopEvent},
		{name: "LZ4", codec: recordbatch.LZ4, records: 40, value: shopEvent},
		{name: "Random", records: 16, value: noiseValue},
	} {
		b.Run(shape.name, func(b *testing.B) {
			for _, form := range []string{"none", "zstd"} {
				b.Run(form, func(b *testing.B) { priceOfForm(b, shape, form, size) })
			}
		})
	}
}

// shopEvent is about 350 bytes of JSON, with random ids and numbers.
func shopEvent(r *rand.Rand) []byte {
	oneOf := func(words ...string) string { return words[r.IntN(len(words))] }
	return fmt.Appendf(nil, `{"eventId":"%016x","type":%q,"time":"2026-03-14T09:26:%02d.%03dZ",`+
		`"user":{"id":%d,"country":%q,"plan":%q},"device":{"os":%q,"appVersion":"4.%d.0"},`+
		`"page":"https://shop.example.com/products/%s/%d",`+
		`"cart":{"items":%d,"total":%.2f,"currency":"EUR"},"referrer":%q,"latencyMs":%d}`,
		r.Uint64(), oneOf("page_view", "add_to_cart", "checkout", "search"), r.IntN(60), r.IntN(1000),
		r.IntN(1e6), oneOf("DE", "FR", "US", "GB", "IN", "BR"), oneOf("free", "plus", "business"),
		oneOf("android", "ios", "windows", "macos"), r.IntN(12), oneOf("books", "garden", "toys", "shoes"), r.IntN(1e4),
		r.IntN(9), r.Float64()*500, oneOf("direct", "newsletter", "search_engine"), r.IntN(900))
}

func noiseValue(r *rand.Rand) []byte {
	value := make([]byte, 1000)
	for i := range value {
		value[i] = byte(r.Uint32())
	}
	return value
}

func priceOfForm(b *testing.B, shape batchShape, form string, size int) {
	const off = "remote.log.copy.disable"
	r := newRig(b)
	segment := min(largeSegment, size/4)
	r.create("live", 1, map[string]string{"remote.storage.enable": "false"})
	r.create(coldTopic, 1, map[string]string{
		"remote.storage.enable":   "true",
		"remote.compression.type": form,
		"internal.segment.bytes":  strconv.Itoa(segment),
		off:                       "true",
		"local.retention.bytes":   "-2",
		"local.retention.ms":      "-2",
	})
	r.fillWith(shape, size+segment/100)
	r.restart()

	// The producer's own CPU time is taken off that of the upload.
	var aloneP99, p99 time.Duration
	alone := r.measure(distant.Cloud, func() { aloneP99 = r.producerP99(func() { kit.Pause(2 * time.Second) }) })
	upload := r.measure(distant.Cloud, func() {
		p99 = r.producerP99(func() {
			r.alter(off, "false")
			r.awaitTier(1, "the segments are uploaded", func(tierPartition) bool { return true })
		})
	})
	uploadCPU := upload.cpu.Seconds() - alone.cpu.Seconds()*upload.took.Seconds()/alone.took.Seconds()
	var stored int64
	for _, o := range r.store.List("") {
		if strings.HasSuffix(o.Key, ".seg") {
			stored += o.Size
		}
	}

	sealed := r.ends[0]
	r.alter("local.retention.bytes", "1")
	r.awaitTier(1, "only the store has the segments", func(p tierPartition) bool { return p.LocalStartOffset >= sealed })
	r.ends[0] = sealed
	for _, key := range hurried {
		r.srv.Set(key, "-")
	}
	r.restart()
	defer r.warmMemory()()
	var got reading
	replay := r.measure(distant.Cloud, func() { got = r.read(0) })

	gigabytes := float64(got.bytes) / 1e9
	b.ReportMetric(float64(stored)/float64(got.bytes), "stored/plain")
	b.ReportMetric(rate(got.bytes, upload.took), "upload-MB/s")
	b.ReportMetric(uploadCPU/gigabytes, "upload-CPU-s/GB")
	b.ReportMetric(rate(got.bytes, replay.took), "replay-MB/s")
	b.ReportMetric(replay.cpu.Seconds()/gigabytes, "replay-CPU-s/GB")
	b.ReportMetric(aloneP99.Seconds()*1000, "p99-alone-ms")
	b.ReportMetric(p99.Seconds()*1000, "p99-ms")
}

func (r *rig) alter(key, value string) {
	admin := r.admin()
	defer admin.Close()
	altered, err := admin.AlterTopicConfigs(r.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, coldTopic)
	require.NoError(r.t, err)
	require.NoError(r.t, altered[0].Err)
}

// fillWith writes at least size bytes. Its batches repeat after 2 MiB, which no frame of one chunk can exploit. It sends
// them with acks=0, because a million responses would take longer than the measurement.
func (r *rig) fillWith(shape batchShape, size int) {
	random, formatter := rand.New(rand.NewPCG(1, 2)), kmsg.NewRequestFormatter()
	var frames []byte
	var logBytes, frameEnds []int // after each request
	var req *kmsg.ProduceRequest
	start := time.Now().Add(-time.Hour).UnixMilli()
	for n, total := int64(0), 0; total < 2*mib; n++ {
		builder := recordbatch.NewBuilder(recordbatch.Options{Codec: shape.codec})
		for range shape.records {
			builder.Add(start+n, fmt.Append(nil, random.IntN(1e6)), shape.value(random))
		}
		batch := builder.Build()
		req = kit.Produce(8, coldTopic, 0, batch)
		req.Acks = 0
		frames = append(frames, formatter.AppendRequest(nil, req, 0)...)
		total += len(batch)
		logBytes = append(logBytes, total)
		frameEnds = append(frameEnds, len(frames))
	}
	conn := kit.Dial(r.t, r.srv.Addr)
	defer conn.Close()
	for size > 0 {
		last, _ := slices.BinarySearch(logBytes[:len(logBytes)-1], size)
		_, err := conn.Write(frames[:frameEnds[last]])
		require.NoError(r.t, err)
		size -= logBytes[last]
	}
	req.Acks = 1
	produced(r.t, conn.Call(req))
}
