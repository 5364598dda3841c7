package cost

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"strandline/integration/kit"
)

var kafkaLoads = flag.String("kafka.load", "", "the loads of BenchmarkKafka, separated by commas")

// defaultLoads give the table in docs/performance.md, and must take under an hour.
const defaultLoads = "Fetch,CatchUp,DiskCatchUp,Gzip,Compaction,Upload,MemoryUpload,Replay,Production," +
	"LightProduction,Commit,UnsyncedCommit,FastDiskCommit,Copy,Start"

// advisedJava is the release of Java that the manual of kit.KafkaVersion recommends.
const advisedJava = 25

// comparisonDiskBytes is more than the logs of both sides ever take together.
const comparisonDiskBytes = 20e9

// part is a load that LOAD can name.
type part struct {
	name  string
	setup *setup
	run   func(*comparison, *testing.B)
}

// Parts with the same setup share their brokers. Failover is last, because it restarts them.
var parts = []part{
	{"Produce", loneSetup, (*comparison).produce},
	{"Fetch", loneSetup, (*comparison).fetchCached},
	{"DiskRead", loneSetup, (*comparison).readFromDisk},
	{"CatchUp", tlsSetup, (*comparison).catchUp},
	{"DiskCatchUp", tlsSetup, (*comparison).catchUpFromDisk},
	{"Gzip", loneSetup, (*comparison).gzip},
	{"Compaction", compactingSetup, (*comparison).compaction},
	{"Upload", tieredSetup, (*comparison).uploadToDisk},
	{"MemoryUpload", memoryTierSetup, (*comparison).uploadToMemory},
	{"Replay", tieredSetup, (*comparison).replay},
	{"Production", securedSetup, (*comparison).production},
	{"LightProduction", securedSetup, (*comparison).lightProduction},
	{"Commit", slowSyncSetup, (*comparison).commitSynced},
	{"UnsyncedCommit", slowSyncSetup, (*comparison).commitUnsynced},
	{"FastDiskCommit", slowSyncSetup, (*comparison).commitOnFastDisks},
	{"Copy", pairSetup, (*comparison).copyReplica},
	{"Start", restartingSetup, (*comparison).startAfterKill},
	{"Saturation", trioSetup, (*comparison).saturation},
	{"Steady", trioSetup, (*comparison).steady},
	{"Java", trioSetup, (*comparison).producerPerformance},
	{"Failover", trioSetup, (*comparison).failover},
}

// BenchmarkKafka prints the comparison with Apache Kafka for docs/performance.md,
// which has the method. A part that fails does not stop the others. With -short it only shows
// that it works.
//
//	make bench-kafka
func BenchmarkKafka(b *testing.B) {
	chosen := chosenParts(b)
	requireDisk(b)
	kit.KafkaClassPath(b) // skips before anything starts
	// Otherwise each Strandline broker has its own session, and so a larger share of the cores.
	b.Setenv("STRANDLINE_LONG", "1")
	c := &comparison{
		began:  time.Now(),
		filler: newCacheFiller(b),
	}
	c.logf("%d cores, logs in %s", runtime.NumCPU(), os.TempDir())
	c.checkKafkaRunsAsAdvised(b)
	if testing.Short() {
		c.warn("This is the short form. Its figures mean nothing.")
	}
	for _, setup := range setups {
		group := slices.DeleteFunc(slices.Clone(chosen), func(p part) bool { return p.setup != setup })
		if len(group) == 0 {
			continue
		}
		b.Run(setup.name, func(b *testing.B) {
			c.ours = setup.startStrandline(b)
			c.kafka = setup.startKafka(b)
			for _, p := range group {
				if !b.Run(p.name, func(b *testing.B) { p.run(c, b) }) {
					c.warn("%s failed, so rows are missing.", p.name)
				}
			}
		})
	}
	c.logf("done")
	c.printTable()
}

func (c *comparison) checkKafkaRunsAsAdvised(b *testing.B) {
	banner, stderr, code := kit.Run(kit.Tool(b, "java"), "--version")
	require.Zero(b, code, stderr)
	var vendor string
	var java int
	_, err := fmt.Sscanf(banner, "%s %d", &vendor, &java)
	require.NoError(b, err, banner)
	heap := kafkaHeapGiB(b)
	c.logf("Kafka runs on Java %d, with a heap of %d GiB", java, heap)
	if java < advisedJava {
		c.warn("Kafka's manual recommends Java %d, but this is Java %d. Put a newer one on the PATH.", advisedJava, java)
	}
	if heap < kit.MeasuredHeapGiB {
		c.warn("Kafka's manual advises a heap of %d GiB, but three fit only with %d GiB.", kit.MeasuredHeapGiB, heap)
	}
}

func chosenParts(b *testing.B) []part {
	var known []string
	for _, p := range parts {
		known = append(known, p.name)
	}
	names := strings.Split(cmp.Or(*kafkaLoads, defaultLoads), ",")
	for _, name := range names {
		if !slices.Contains(known, name) {
			b.Fatalf("there is no load %q; choose from %s", name, strings.Join(known, ","))
		}
	}
	return slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return !slices.Contains(names, p.name) })
}

func requireDisk(b *testing.B) {
	var fs unix.Statfs_t
	require.NoError(b, unix.Statfs(os.TempDir(), &fs))
	needed := scaled(comparisonDiskBytes)
	if fs.Type == unix.TMPFS_MAGIC || int(fs.Bavail)*int(fs.Bsize) < needed {
		b.Fatalf("set TMPDIR to a folder on a disk with %.1f GB free", float64(needed)/1e9)
	}
}

// scaled shrinks a size for the short form.
func scaled(bytes int) int {
	if testing.Short() {
		return bytes / 128
	}
	return bytes
}

// comparison is one run of BenchmarkKafka.
type comparison struct {
	began       time.Time
	filler      *cacheFiller
	ours, kafka *side
	// capacity is Kafka's median MB/s at saturation, or 0 until that is measured.
	capacity float64

	rows, warnings []string
}

func (c *comparison) sides() []*side { return []*side{c.ours, c.kafka} }

func (c *comparison) logf(format string, args ...any) {
	fmt.Printf("%4.0f s  %s\n", time.Since(c.began).Seconds(), fmt.Sprintf(format, args...))
}

// warn prints a reason to doubt the figures, now and again below the table.
func (c *comparison) warn(format string, args ...any) {
	warning := "WARNING: " + fmt.Sprintf(format, args...)
	c.warnings = append(c.warnings, warning)
	c.logf("%s", warning)
}

// addRows prints a row for each unit.
func (c *comparison) addRows(load string, results map[*side]figures, units []string) {
	for _, unit := range units {
		ours := medianAndRange(results[c.ours][unit])
		kafka := medianAndRange(results[c.kafka][unit])
		row := fmt.Sprintf("| %s: %s | %s | %s |", load, unit, ours, kafka)
		fmt.Println(row)
		c.rows = append(c.rows, row)
	}
}

func (c *comparison) printTable() {
	header := "| load | Strandline | Kafka " + kit.KafkaVersion + " |\n|---|--:|--:|\n"
	fmt.Printf("\nFor docs/performance.md:\n\n%s%s\n\n", header, strings.Join(c.rows, "\n"))
	for _, warning := range c.warnings {
		fmt.Println(warning)
	}
}
