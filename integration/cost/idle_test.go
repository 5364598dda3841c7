package cost

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

var (
	idleBeside = flag.String("idle.beside", kit.PreviousRelease,
		"the commit that BenchmarkIdle compares this tree with; empty for none")
	idleTopics   = flag.Int("idle.topics", 60, "topics of 100 partitions in BenchmarkIdle")
	idleProfiles = flag.String("idle.profiles", "", "a folder for CPU and heap profiles of an idle broker")
)

const (
	idlePartitionsPerTopic = 100
	// idleSettles is longer than the pause between two passes of retention or of the tier.
	idleSettles = 35 * time.Second
	// idleRequestsMax is four times what the claims of three brokers need in that time.
	idleRequestsMax = 100
	busyRounds      = 4
)

// contender is a cluster of one build.
type contender struct {
	*kit.Cluster
	name string
	figures
}

// BenchmarkIdle runs this tree beside an earlier build, each as three brokers. It reports
// what 6,000 idle partitions cost, and how fast busy ones are served.
//
//	make bench-idle
func BenchmarkIdle(b *testing.B) {
	builds := [][2]string{{"this", kit.Binary(b)}}
	if *idleBeside != "" {
		earlier, ok := kit.EarlierBuild(b, *idleBeside)
		require.True(b, ok, "run git fetch --unshallow")
		builds = append(builds, [2]string{*idleBeside, earlier})
	}
	b.Setenv("TMPDIR", "/dev/shm")
	run := func(name string, store bool, load func(*testing.B, []*contender)) {
		b.Run(name, func(b *testing.B) {
			var all []*contender
			for _, build := range builds {
				all = append(all, startContender(b, build[0], build[1], store))
			}
			load(b, all)
			for _, c := range all {
				b.Run(c.name, c.report)
			}
		})
	}
	run("NoStore", false, func(b *testing.B, all []*contender) { rest(b, all, false, 30*time.Second) })
	run("Store", true, func(b *testing.B, all []*contender) { rest(b, all, true, time.Minute) })
	run("Busy", false, busyInTurns)
}

func startContender(b *testing.B, name, binary string, store bool) *contender {
	set := map[string]string{}
	if store {
		set["remote.store.url"] = "file://" + b.TempDir()
	}
	c := &contender{kit.NewCluster(b, 3, set), name, figures{}}
	for _, n := range c.Nodes {
		n.Build = binary
	}
	c.Start()
	return c
}

// populate creates the idle topics. One in three is compacted, and every other one gets a
// record in each partition. With a store all are tiered, and those with records in one
// topic of five have a segment there.
func (c *contender) populate(b *testing.B, store bool) {
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer client.Close()
	var names []string
	var records []*kgo.Record
	for i := range *idleTopics {
		name, configs := fmt.Sprint("idle-", i), map[string]*string{"remote.storage.enable": new(fmt.Sprint(store))}
		if i%3 == 0 {
			configs["cleanup.policy"] = new("compact")
		}
		if i%5 == 0 {
			configs["segment.ms"] = new("1000")
		}
		_, err := kadm.NewClient(client).CreateTopic(b.Context(), idlePartitionsPerTopic, 3, configs, name)
		require.NoError(b, err)
		names = append(names, name)
		for p := range int32(idlePartitionsPerTopic * (i % 2)) {
			records = append(records, &kgo.Record{Topic: name, Partition: p, Key: []byte("key"), Value: []byte("value")})
		}
	}
	require.NoError(b, client.ProduceSync(b.Context(), records...).FirstErr())
	c.Await("all replicas are in sync", func(m *kmsg.MetadataResponse) bool {
		inSync := 0
		for _, name := range names {
			for _, p := range kit.PartitionsOf(m, name) {
				inSync += len(p.ISR)
			}
		}
		return inSync == 3*len(names)*idlePartitionsPerTopic
	})
}

// rest watches all clusters at once, so that a busy machine disturbs them alike.
func rest(b *testing.B, all []*contender, store bool, window time.Duration) {
	for _, c := range all {
		c.populate(b, store)
	}
	each := func(figure func(*kit.Server) float64) (sums []float64) {
		for i, c := range all {
			sums = append(sums, 0)
			for _, n := range c.Nodes {
				sums[i] += figure(n)
			}
		}
		return sums
	}
	requests := func(n *kit.Server) float64 { return n.Metric("strandline_remote_requests_total") }
	cpu := func(n *kit.Server) float64 { return kit.ProcessOf(b, n.Pid()).CPU.Seconds() }
	// Segments are sealed, uploaded and backed up in separate passes.
	for round, quiet := 0, false; !quiet; round++ {
		require.Less(b, round, 8, "the brokers keep sending requests to the store")
		before := each(requests)
		kit.Pause(idleSettles)
		quiet = round > 0 || !store
		for i, after := range each(requests) {
			quiet = quiet && after-before[i] <= idleRequestsMax
		}
	}
	// A scrape reads every partition, so the scrapes lie outside the time of the CPU figures.
	scraped, requestsBefore := time.Now(), each(requests)
	began, cpuBefore := time.Now(), each(cpu)
	kit.Pause(window)
	took, cpuAfter := time.Since(began), each(cpu)
	resident := each(func(n *kit.Server) float64 { return float64(kit.ProcessOf(b, n.Pid()).ResidentBytes) })
	months, requestsAfter := time.Since(scraped).Hours()/730, each(requests)
	for i, c := range all {
		c.note("%CPU/broker", 100*(cpuAfter[i]-cpuBefore[i])/took.Seconds()/3)
		c.note("resident-MB/broker", resident[i]/1e6/3)
		if store {
			c.note("million-requests/month", (requestsAfter[i]-requestsBefore[i])/1e6/months)
		}
	}
	if *idleProfiles != "" {
		saveProfiles(b, all[0].Node(all[0].Controller()), filepath.Join(*idleProfiles, filepath.Base(b.Name())))
	}
}

func saveProfiles(b *testing.B, n *kit.Server, prefix string) {
	require.NoError(b, os.MkdirAll(filepath.Dir(prefix), 0o755))
	for name, page := range map[string]string{"cpu": "profile?seconds=30", "heap": "heap?gc=1"} {
		resp, err := http.Get(n.Admin + "/debug/pprof/" + page)
		require.NoError(b, err)
		body, err := io.ReadAll(resp.Body)
		require.NoError(b, err)
		require.NoError(b, resp.Body.Close())
		require.NoError(b, os.WriteFile(prefix+"-"+name+".pprof", body, 0o644))
	}
}

// busyInTurns runs loads of BenchmarkReplicated on each cluster in turn. The order of the
// clusters alternates.
func busyInTurns(b *testing.B, all []*contender) {
	for round := range busyRounds {
		for i := range all {
			c := all[(i+round)%len(all)]
			t := &trio{B: b, addrs: c.Addrs(), figures: c.figures}
			for _, n := range c.Nodes {
				t.pids = append(t.pids, n.Pid())
			}
			many, stream := fmt.Sprint("many", round), fmt.Sprint("stream", round)
			t.topic(stream, 1)
			t.stream(stream, 0, 5000)
			t.flood(many, t.topic(many, 6), 50)
		}
	}
}
