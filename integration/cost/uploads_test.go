package cost

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

var uploadsProcessors = flag.String("uploads.processors", "2",
	"values of GOMAXPROCS, such as 4,8; each adds both builds to BenchmarkWritesBesideUploads")

// writeTurn covers three waves of uploads, since the partitions seal together.
const writeTurn = 12 * time.Second

// uploadLoad is a steady load of writes, and the segments that it fills.
type uploadLoad struct {
	name                     string
	partitions, segmentBytes int
	batchRecords             int // of 1 KB each
	bytesPerSecond           float64
}

var uploadLoads = []uploadLoad{
	{name: "Large", partitions: 4, segmentBytes: 32 * mib, batchRecords: 128, bytesPerSecond: 40e6},
	{name: "Small", partitions: 64, segmentBytes: mib, batchRecords: 32, bytesPerSecond: 20e6},
}

// uploadSide is one broker of BenchmarkWritesBesideUploads.
type uploadSide struct {
	uploadLoad
	name       string
	build      string
	processors string // GOMAXPROCS; "" leaves it to the broker
	tiered     bool
	figures    figures
}

// BenchmarkWritesBesideUploads reports the latency of steady writes while their segments go to MinIO over TLS. This
// tree takes turns with the previous release, and with itself without uploads. All files are in memory, so no write
// waits for a disk.
//
//	make bench-uploads
func BenchmarkWritesBesideUploads(b *testing.B) {
	for _, load := range uploadLoads {
		b.Run(load.name, load.compare)
	}
}

func (l uploadLoad) compare(b *testing.B) {
	earlier, ok := kit.EarlierBuild(b, kit.PreviousRelease)
	require.True(b, ok, "run git fetch --unshallow")
	sides := []uploadSide{
		{l, "this", kit.Binary(b), "", true, figures{}},
		{l, "previous", earlier, "", true, figures{}},
		{l, "this without uploads", kit.Binary(b), "", false, figures{}},
	}
	for n := range strings.FieldsFuncSeq(*uploadsProcessors, func(r rune) bool { return r == ',' }) {
		sides = append(sides,
			uploadSide{l, "this with GOMAXPROCS=" + n, kit.Binary(b), n, true, figures{}},
			uploadSide{l, "previous with GOMAXPROCS=" + n, earlier, n, true, figures{}})
	}
	b.Setenv("TMPDIR", "/dev/shm")
	for round := range roundsOf(5) {
		for i := range sides {
			side := sides[(i+round)%len(sides)]
			b.Run(fmt.Sprintf("round %d/%s", round+1, side.name), side.takeTurn)
		}
	}
	for _, side := range sides {
		b.Run(side.name, side.figures.report)
	}
}

// takeTurn runs the load on a new broker and a new store.
func (s uploadSide) takeTurn(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	store := kit.StartMinIOWithTLS(b, "uploads")
	r := &rig{t: b, srv: kit.New(b, b.TempDir(), store.Properties("tier"))}
	r.srv.Build = s.build
	r.srv.Set("remote.journal.interval.ms", "0") // BenchmarkJournal measures that
	r.srv.Env("AWS_CA_BUNDLE="+store.CA.File, "GOMAXPROCS="+s.processors)
	r.srv.MustStart()
	r.create("steady", s.partitions, map[string]string{
		"remote.storage.enable": strconv.FormatBool(s.tiered),
		"segment.bytes":         strconv.Itoa(s.segmentBytes),
	})
	producer := rawProducer{
		topic:       "steady",
		batch:       randomBatch(s.batchRecords, 1000),
		connections: s.partitions,
		lasting:     writeTurn,
		perSecond:   s.bytesPerSecond,
	}
	defer prepareLoad(b, 0)()
	before := kit.ProcessOf(b, r.srv.Pid()).CPU
	latencies, _, err := producer.run(slices.Repeat([]string{r.srv.Addr}, s.partitions))
	require.NoError(b, err)
	cpu := kit.ProcessOf(b, r.srv.Pid()).CPU - before
	if s.tiered {
		uploaded := slices.DeleteFunc(store.Keys("tier"), func(key string) bool { return !strings.HasSuffix(key, ".seg") })
		require.GreaterOrEqual(b, len(uploaded), 2*s.partitions, "the uploads keep up")
	}
	s.figures.note("p50-ms", latencies[len(latencies)/2])
	s.figures.note("p99-ms", latencies[len(latencies)*99/100])
	s.figures.note("CPU-s", cpu.Seconds())
}
