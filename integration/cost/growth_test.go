package cost

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

var (
	growthSegmentMiB = flag.Int64("growth.segment", 40, "MiB of the large segments; the small ones have an eighth")
	growthPartitions = flag.Int("growth.partitions", 24, "partitions of the topic")
	growthWriteMB    = flag.Float64("growth.write", 30, "MB that are written a second")
	growthRateMiB    = flag.Int64("growth.rate", 20, "MiB a second for the --rate of the rebalance")
	growthRounds     = flag.Int("growth.rounds", 4, "rounds of the steady phase for each size; an even number")
	growthSteadyOnly = flag.Bool("growth.steady", false, "run only the steady phase")
)

const (
	growthTopic = "busy"
	// growthTimeout is the longest wait for any step.
	growthTimeout = 20 * time.Minute
	// evictionInterval is short, so that every round deletes as many bytes as it writes.
	evictionInterval = 500 * time.Millisecond
)

// BenchmarkGrowAndReplace compares two sizes of segments, in the ratio 8 to 1, under a steady load. It measures three
// brokers, grows them to six, and then replaces one with an empty disk. The package's comment explains the figures.
//
//	make bench-growth
//	make bench-growth TESTFLAGS='-growth.steady -growth.segment=1024 -growth.partitions=2 -growth.write=35'
func BenchmarkGrowAndReplace(b *testing.B) {
	require.Zero(b, *growthRounds%2, "the small size runs half of -growth.rounds in each of two turns")
	largeBytes := *growthSegmentMiB * mib
	large, small := figures{}, figures{}
	filler := newCacheFiller(b)
	turn := func(name string, segmentBytes int64, rounds int, into figures) {
		b.Run(name, func(b *testing.B) {
			b.ReportMetric(0, "ns/op")
			filler.fill(b)
			startGrowing(b, segmentBytes, into).run(largeBytes, rounds)
		})
	}
	// The small size runs before and after the large one, so a drift of the machine shows in its range.
	turn("small", largeBytes/8, *growthRounds/2, small)
	turn("large", largeBytes, *growthRounds, large)
	turn("small again", largeBytes/8, *growthRounds/2, small)
	printGrowth(b, large, small)
}

func printGrowth(b *testing.B, large, small figures) {
	cell := func(values []float64) string {
		return fmt.Sprintf("%.2f (%.2f–%.2f)", median(values), slices.Min(values), slices.Max(values))
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintf(w, "median (range)\t%d MiB\t%g MiB\tsmall/large\n", *growthSegmentMiB, float64(*growthSegmentMiB)/8)
	for _, unit := range slices.Sorted(maps.Keys(large)) {
		if len(small[unit]) > 0 {
			ratio := median(small[unit]) / median(large[unit])
			fmt.Fprintf(w, "%s\t%s\t%s\t%.2f\n", unit, cell(large[unit]), cell(small[unit]), ratio)
		}
	}
	require.NoError(b, w.Flush())
}

// growing is a cluster with one tiered topic under a steady load.
type growing struct {
	*testing.B
	cluster      *kit.Cluster
	store        *distant.Store
	admin        *kadm.Client
	load         *staggeredLoad
	figures      figures
	segmentBytes int64
	witness      int32 // a broker that runs throughout
}

func startGrowing(b *testing.B, segmentBytes int64, into figures) *growing {
	g := &growing{B: b, store: distant.Start(b), figures: into, segmentBytes: segmentBytes}
	g.store.Reset(distant.Cloud)
	g.store.DiscardAbove(mib / 2) // the steady phase writes more than the memory holds
	set := g.store.Properties()
	set["log.initial.task.delay.ms"] = "0"
	set["log.segment.delete.delay.ms"] = "0"
	set["log.retention.check.interval.ms"] = fmt.Sprint(evictionInterval.Milliseconds())
	g.cluster = kit.StartCluster(b, 3, set)
	g.witness = g.cluster.Controller()
	g.admin = kadm.NewClient(g.cluster.Client())
	g.cluster.CreateTopic(growthTopic, int32(*growthPartitions), 3,
		"remote.storage.enable=true", "local.retention.bytes=1", fmt.Sprint("segment.bytes=", segmentBytes))
	kit.Run("sync")
	g.load = startStaggeredLoad(b, g.cluster, cycleOf(segmentBytes))
	return g
}

// cycleOf returns the time in which every partition fills one segment.
func cycleOf(segmentBytes int64) time.Duration {
	seconds := float64(segmentBytes) * float64(*growthPartitions) / (*growthWriteMB * 1e6)
	return time.Duration(seconds * float64(time.Second))
}

func (g *growing) run(largeBytes int64, rounds int) {
	// The partitions begin during the first cycle, and seal their first segments during the second. That wait is as long
	// for both sizes, or the small one's first round would meet the removal of the previous cluster's files.
	kit.Pause(cycleOf(g.segmentBytes) + cycleOf(largeBytes))
	for range rounds {
		g.steadyRound(cycleOf(largeBytes))
	}
	g.keepLocally(largeBytes) // as the defaults do: local.retention.bytes equals segment.bytes
	if *growthSteadyOnly {
		g.load.stop()
		g.load.verify(g.localStarts())
		return
	}
	kept := g.keepObjects()
	g.grow()
	g.replace()
	g.load.stop()
	g.load.verify(kept)
}

func (g *growing) steadyRound(lasting time.Duration) {
	before := g.store.Counts()
	written := g.measure("steady", func() { kit.Pause(lasting) })
	after := g.store.Counts()
	g.figures.note("steady uploaded/written", float64(after.Uploaded-before.Uploaded)/written)
	g.figures.note("steady store-requests/GB", float64(after.Requests-before.Requests)/written*1e9)
}

// measure notes what the load sees during a phase, and what the running brokers spend. It returns the bytes written.
func (g *growing) measure(phase string, work func()) (written float64) {
	g.load.takeSamples()
	before, ownBefore, began := g.cpu(), processCPU(g, os.Getpid()), time.Now()
	work()
	cpu, own, took := g.cpu()-before, processCPU(g, os.Getpid())-ownBefore, time.Since(began)
	samples := g.load.takeSamples()
	written = float64(len(samples.latencies)) * growthRecordBytes
	require.NotZero(g, written, "writes are acknowledged")
	line := phase
	note := func(unit string, value float64) {
		g.figures.note(phase+" "+unit, value)
		line += fmt.Sprintf("  %s %.2f", unit, value)
	}
	note("CPU-ms/MB", cpu.Seconds()*1000/(written/1e6))
	note("busy-cores", float64(cpu+own)/float64(took))
	note("p50-ms", samples.latencies[len(samples.latencies)/2])
	note("p99-ms", samples.latencies[len(samples.latencies)*99/100])
	if len(samples.atRisk) > 0 {
		note("at-risk-MB", mean(samples.atRisk)*growthRecordBytes/1e6)
		note("at-risk-records", mean(samples.atRisk))
	}
	fmt.Println(line)
	return written
}

func mean(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

func (g *growing) cpu() (sum time.Duration) {
	for _, node := range g.cluster.Nodes {
		if node.Running() {
			sum += processCPU(g, node.Pid())
		}
	}
	return sum
}

func (g *growing) command(args ...string) (stdout string) {
	stdout, stderr, code := g.cluster.Node(g.witness).CLI("", args...)
	require.Zero(g, code, stdout+stderr)
	return stdout
}

func (g *growing) keepLocally(bytes int64) {
	change := kadm.AlterConfig{Name: "local.retention.bytes", Value: new(strconv.FormatInt(bytes, 10))}
	answers, err := g.admin.AlterTopicConfigs(g.Context(), []kadm.AlterConfig{change}, growthTopic)
	require.NoError(g, err)
	require.NoError(g, answers[0].Err)
	kit.Pause(2 * evictionInterval) // an eviction may have begun
}

func (g *growing) localStarts() []int64 {
	listed, err := g.admin.ListLocalLogStartOffsets(g.Context(), growthTopic)
	require.NoError(g, err)
	require.NoError(g, listed.Error())
	starts := make([]int64, *growthPartitions)
	listed.Each(func(o kadm.ListedOffset) { starts[o.Partition] = o.Offset })
	return starts
}

// keepObjects makes the store keep all new objects. It waits until each partition has one, because a new replica reads
// the last object. It returns the offsets from which the records can be read.
func (g *growing) keepObjects() (from []int64) {
	g.store.DiscardAbove(0)
	from = g.load.acknowledged()
	kit.Eventually(g, growthTimeout, "the store keeps an object of each partition", func() bool {
		ends, ok := g.load.remoteEnds()
		for p, end := range ends {
			ok = ok && end > from[p]
		}
		return ok
	})
	return from
}

// grow follows "Adding a broker" in docs/cluster.md. The time is that of the rebalance's command.
func (g *growing) grow() {
	for range 3 {
		g.cluster.Add(nil)
	}
	began := time.Now()
	g.cluster.Start()
	g.figures.note("grow start-s", time.Since(began).Seconds())
	rate := *growthRateMiB * mib
	var plan struct{ Bytes float64 }
	var copies *replicaCopies
	g.measure("grow", func() {
		copies = g.watchCopies(4, 5, 6)
		out := g.command("cluster", "rebalance", "--execute", "--rate", fmt.Sprint(rate), "-o", "json")
		copies.stop()
		require.NoError(g, json.Unmarshal([]byte(out), &plan))
	})
	g.figures.note("grow planned-MB", plan.Bytes/1e6)
	copies.report("grow", copies.busiestBacklog()/float64(rate))
}

// replace follows "Replacing a machine" in docs/cluster.md, with the same id. The time runs from the start of the new
// process until its replicas are in sync and `cluster status --check` passes.
func (g *growing) replace() {
	id := g.witness%3 + 1 // a voter, but not the controller
	g.cluster.Wipe(id)
	kit.Eventually(g, growthTimeout, "the lost broker has left the ISRs", func() bool {
		partitions := describeGrowthTopic(g.Context(), g.load.observer, g.witness)
		stays := len(partitions) == 0
		for _, p := range partitions {
			stays = stays || slices.Contains(p.ISR, id)
		}
		return !stays
	})
	var copies *replicaCopies
	g.measure("replace", func() {
		copies = g.watchCopies(id)
		g.cluster.Start(id)
		kit.Eventually(g, growthTimeout, "the replicas are in sync", copies.allInSync)
		kit.Eventually(g, growthTimeout, "the check passes", func() bool {
			_, _, code := g.cluster.Node(g.witness).CLI("", "cluster", "status", "--check")
			return code == 0
		})
		copies.stop()
	})
	// No throttle applies, so the rate is what the machine manages.
	rate := copies.fastestRate()
	g.figures.note("replace fastest-MB/s", rate/1e6)
	copies.report("replace", copies.copied()/rate)
}
