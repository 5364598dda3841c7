package cost

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

const (
	// A round sends this many bytes of records for each codec and batch size.
	codecRoundBytes = 48 << 20
	// The first rounds let the JVM compile its code, and do not count.
	codecWarmRounds, codecRounds = 4, 7
)

// BenchmarkCodecs reports the CPU seconds that each broker's process spends on
// one GB of produced records, counted before compression. Both brokers get the
// same requests in alternating rounds. The cost of reading is that figure minus the
// cost of batches that have the same size on the wire and one uncompressed record.
//
//	go test -run '^$' -bench Codecs -benchtime 1x ./integration/cost
func BenchmarkCodecs(b *testing.B) {
	ours, kafka := newBench(b), kit.NewKafka(b, b.TempDir(), "1G", nil)
	brokers := []*bench{ours, {t: b, conn: kafka.Start()}}
	addrs := []string{ours.srv.Addr, kafka.Addr}
	pids := []int{ours.srv.Pid(), kafka.Pid()}
	topics := []string{brokers[0].topic(), brokers[1].topic()}
	var all []*codecLoad
	for _, size := range []int{16 << 10, 256 << 10} {
		for codec := recordbatch.Gzip; codec <= recordbatch.Zstd; codec++ {
			l := newCodecLoad(codec, size)
			all = append(all, l, l.unread())
		}
	}
	for round := range codecWarmRounds + codecRounds {
		for i, broker := range brokers {
			broker.conn = kit.Dial(b, addrs[i]) // the last one may have been idle too long
		}
		release := prepareLoad(b, 2*len(all)*codecRoundBytes)
		for _, l := range all {
			for i, broker := range brokers {
				if broker == ours && round < codecWarmRounds-1 {
					continue
				}
				before := servingCPU(b, pids[i])
				broker.run(load{check: produced, depth: 5}, l.requests(topics[i]))
				if round >= codecWarmRounds {
					l.costs[i] = append(l.costs[i], (servingCPU(b, pids[i])-before).Seconds()/(codecRoundBytes/1e9))
				}
			}
		}
		release()
	}
	for pair := range slices.Chunk(all, 2) {
		l, unread := pair[0], pair[1]
		b.Run(fmt.Sprintf("%v/%dKiB", l.codec, l.batchBytes>>10), func(b *testing.B) {
			b.ReportMetric(0, "ns/op")
			reportCosts(b, "", l.costs)
			for i := range l.costs {
				for round, cost := range unread.costs[i] {
					l.costs[i][round] -= cost
				}
			}
			reportCosts(b, "reading-", l.costs)
		})
	}
}

// reportCosts reports medians over the rounds. The ratio compares the brokers within each
// round, because the speed of a shared machine drifts.
func reportCosts(b *testing.B, prefix string, costs [2][]float64) {
	ratios := make([]float64, codecRounds)
	for round := range ratios {
		ratios[round] = costs[0][round] / costs[1][round]
	}
	for unit, values := range map[string][]float64{"CPU-s/GB": costs[0], "Kafka-CPU-s/GB": costs[1], "ratio": ratios} {
		b.ReportMetric(slices.Sorted(slices.Values(values))[codecRounds/2], prefix+unit)
	}
}

// servingCPU sums the CPU time of a process's threads. It leaves out the JVM's
// compiler threads, which a broker that has run for hours no longer needs.
func servingCPU(t testing.TB, pid int) (sum time.Duration) {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
	require.NoError(t, err)
	for _, thread := range threads {
		name, nameErr := os.ReadFile(thread + "/comm")
		stat, statErr := os.ReadFile(thread + "/schedstat")
		if nameErr != nil || statErr != nil || strings.Contains(string(name), "Compiler") {
			continue // a thread may end meanwhile
		}
		var ran time.Duration
		_, err := fmt.Sscan(string(stat), &ran)
		require.NoError(t, err)
		sum += ran
	}
	require.Positive(t, sum, "the kernel reports no schedstat")
	return sum
}

type codecLoad struct {
	codec      recordbatch.Codec
	batchBytes int
	batches    []recordbatch.Batch
	costs      [2][]float64 // CPU-s/GB of each round: Strandline, Apache Kafka
}

// newCodecLoad makes batches of JSON events of about 200 bytes. There are enough
// different ones that the processor cannot learn their branches.
func newCodecLoad(codec recordbatch.Codec, batchBytes int) *codecLoad {
	l := &codecLoad{codec: codec, batchBytes: batchBytes}
	r, now := rand.New(rand.NewPCG(1, 1)), time.Now().UnixMilli()
	pick := func(words ...string) string { return words[r.IntN(len(words))] }
	for range 2 << 20 / batchBytes {
		builder := recordbatch.NewBuilder(recordbatch.Options{Codec: codec})
		for builder.UncompressedBytes() < batchBytes {
			builder.Add(now, fmt.Appendf(nil, "user-%d", r.IntN(100_000)), fmt.Appendf(nil,
				`{"id":"%016x","time":%d,"event":%q,"country":%q,"page":"/shop/%s/item/%d","price":%.2f,"currency":"EUR","agent":"Mozilla/5.0 (%s)"}`,
				r.Uint64(), now+r.Int64N(1000), pick("view", "click", "add_to_cart", "purchase"), pick("DE", "FR", "US", "BR", "IN", "JP"),
				pick("books", "garden", "kitchen", "toys"), r.IntN(10_000), 100*r.Float64(), pick("X11; Linux x86_64", "Windows NT 10.0", "iPhone")))
		}
		l.batches = append(l.batches, builder.Build())
	}
	return l
}

// unread returns a load of the same requests and bytes that leaves nothing to decompress.
func (l *codecLoad) unread() *codecLoad {
	plain := &codecLoad{batchBytes: l.batchBytes}
	for _, b := range l.batches {
		builder := recordbatch.NewBuilder(recordbatch.Options{})
		builder.Add(time.Now().UnixMilli(), nil, b.Payload())
		plain.batches = append(plain.batches, builder.Build())
	}
	return plain
}

func (l *codecLoad) requests(topic string) []kmsg.Request {
	out := make([]kmsg.Request, codecRoundBytes/l.batchBytes)
	for i := range out {
		out[i] = kit.Produce(9, topic, 0, l.batches[i%len(l.batches)])
	}
	return out
}

// BenchmarkExamine measures the check alone on the same batches, for profiles.
func BenchmarkExamine(b *testing.B) {
	for _, size := range []int{16 << 10, 256 << 10} {
		for codec := recordbatch.None; codec <= recordbatch.Zstd; codec++ {
			b.Run(fmt.Sprintf("%v/%dKiB", codec, size>>10), func(b *testing.B) {
				l := newCodecLoad(codec, size)
				b.SetBytes(int64(size))
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					_, err := l.batches[i%len(l.batches)].ValidateProduced(recordbatch.ValidationRules{})
					require.NoError(b, err)
				}
			})
		}
	}
}
