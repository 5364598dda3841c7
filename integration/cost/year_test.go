package cost

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

var (
	yearRecords = flag.Int("year.records", 1_000_000, "BenchmarkYear: the records of the larger year")
	yearSegment = flag.Int("year.segment", 2*mib, "BenchmarkYear: the bytes of a segment, and so of an object")
)

// erasureDelays hold an erasure's proof for over a minute by default, whatever the topic's size.
var erasureDelays = []string{
	"log.segment.delete.delay.ms", "remote.object.delete.delay.ms", "remote.log.manager.task.interval.ms",
}

// BenchmarkYear prints the table on working with a year for docs/performance.md, which has the method.
// The page keeps only the columns of the larger year.
//
//	make bench-year RECORDS=10000000 LOAD=JSON
func BenchmarkYear(b *testing.B) {
	for _, tool := range []string{"bash", "kcat", "grep", "jq"} {
		kit.Tool(b, tool)
	}
	require.GreaterOrEqual(b, *yearRecords, 10_000, "the smaller year needs records for every question")
	table := &yearTable{
		years: [2]yearOfOrders{yearOfOrders(*yearRecords / 10), yearOfOrders(*yearRecords)},
		cells: map[yearRow]map[yearOfOrders]usage{},
	}
	for _, format := range []string{"JSON", "Avro"} {
		b.Run(format, func(b *testing.B) {
			for _, y := range table.years {
				b.Run(fmt.Sprint(y), func(b *testing.B) { askAboutYear(b, table, format, y) })
			}
		})
	}
	table.print()
}

// askAboutYear gives the same batches to two brokers, one after the other. The second builds the key index.
func askAboutYear(b *testing.B, table *yearTable, format string, y yearOfOrders) {
	avro := format == "Avro"
	appendValue := order.appendJSON
	if avro {
		appendValue = order.appendAvro
	}
	batches := y.batches(appendValue)
	questions := questionsAbout(y, avro)
	table.addRows(format, questions)
	for _, indexed := range []bool{false, true} {
		b.Run(fmt.Sprint("index=", indexed), func(b *testing.B) {
			r := newRig(b)
			if avro {
				r.registerOrderSchema()
			}
			r.archiveOrders(batches, indexed)
			objects, bytes := r.storedSegments()
			table.notes = append(table.notes, fmt.Sprintf("%s records of %s, index=%t: %s MB in %d objects",
				rounded(float64(y)), format, indexed, rounded(float64(bytes)/1e6), objects))
			for _, q := range questions {
				if q.indexed == indexed {
					table.cells[yearRow{format, q.name}][y] = r.ask(q, y)
				}
			}
		})
	}
}

func (r *rig) registerOrderSchema() {
	r.srv.Set("schema.registry.listeners", "http://127.0.0.1:0")
	r.srv.Restart(false)
	stdout, stderr, code := r.srv.CLI(orderSchema, "schema", "register", coldTopic+"-value", "-", "-o", "json")
	require.Zero(r.t, code, stderr)
	require.True(r.t, kit.HasJSONField(stdout, "id", strconv.Itoa(orderSchemaID)), stdout)
}

// archiveOrders writes the batches, and waits until only the store has them.
func (r *rig) archiveOrders(batches orderBatches, indexed bool) {
	config := map[string]string{
		"remote.storage.enable": "true",
		"retention.ms":          "-1",
		"segment.bytes":         strconv.Itoa(*yearSegment),
		"segment.ms":            strconv.FormatInt((2 * 365 * 24 * time.Hour).Milliseconds(), 10),
	}
	if indexed {
		config["remote.key.index.enable"] = "true"
	}
	r.create(coldTopic, yearPartitions, config)
	conn := kit.Dial(r.t, r.srv.Addr)
	defer conn.Close()
	var ends [yearPartitions]int64
	for p := range batches {
		for _, batch := range batches[p] {
			produced(r.t, conn.Call(kit.Produce(8, coldTopic, int32(p), batch)))
			ends[p] += int64(batch.RecordCount())
		}
	}
	_, stderr, code := r.srv.CLI("", "tier", "flush", coldTopic)
	require.Zero(r.t, code, stderr)
	r.alter("local.retention.ms", "1") // not earlier, or retention would seal segments before they are full
	r.awaitTier(yearPartitions, "only the store has the records", func(p tierPartition) bool {
		return p.Topic == coldTopic && p.LocalStartOffset == ends[p.Partition]
	})
	for _, key := range hurried {
		r.srv.Set(key, "-")
	}
}

func (r *rig) storedSegments() (objects int, bytes int64) {
	for _, o := range r.store.List("") {
		if strings.HasSuffix(o.Key, ".seg") {
			objects++
			bytes += o.Size
		}
	}
	return objects, bytes
}

// ask runs a question's script against a new process with an empty cache, and checks the answer. The CPU time of the
// result is that of the broker and the script together.
func (r *rig) ask(q question, y yearOfOrders) usage {
	if q.erases {
		for _, key := range erasureDelays {
			r.srv.Set(key, "100")
		}
	}
	r.restart()
	output := filepath.Join(r.t.TempDir(), "output")
	defer os.Remove(output)
	var scriptCPU time.Duration
	used := r.measure(distant.Cloud, func() { scriptCPU = r.runScript(q.script, output) })
	fmt.Printf("%s, %s: %.2f s, of CPU time %.2f s in the broker and %.2f s in the command, %d GETs\n",
		r.t.Name(), q.name, used.took.Seconds(), used.cpu.Seconds(), scriptCPU.Seconds(), used.Gets)
	used.cpu += scriptCPU
	if q.erases {
		r.store.Reset(distant.Link{})
		r.runScript(keysAndTimes, output)
	}
	want := q.rightAnswer(y)
	require.Positive(r.t, want.Lines, "%s has no answer to check", q.name)
	require.Equal(r.t, want, answerIn(r.t, output), "%s: %s", q.name, q.script)
	require.Positive(r.t, used.Downloaded, "%s has read nothing from the store", q.name)
	return used
}

// runScript writes a script's output to a file, and returns the CPU time of all its processes.
func (r *rig) runScript(script, output string) time.Duration {
	file, err := os.Create(output)
	require.NoError(r.t, err)
	defer file.Close()
	var stderr strings.Builder
	cmd := exec.Command("bash", "-o", "pipefail", "-c", `strandline() { "$BINARY" "$@"; }; `+script)
	cmd.Env = append(os.Environ(), "BINARY="+kit.Binary(r.t), "STRANDLINE_BOOTSTRAP="+r.srv.Addr, "TOPIC="+coldTopic)
	cmd.Stdout = file
	cmd.Stderr = &stderr
	require.NoError(r.t, kit.StartChild(cmd))
	err = cmd.Wait()
	require.NoError(r.t, err, "%s: %s", script, stderr.String())
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

type yearRow struct{ format, question string }

// yearTable collects the figures. A cell stays empty if its question has failed, or LOAD has left it out.
type yearTable struct {
	years [2]yearOfOrders
	rows  []yearRow
	cells map[yearRow]map[yearOfOrders]usage
	notes []string
}

func (t *yearTable) addRows(format string, questions []question) {
	for _, q := range questions {
		if row := (yearRow{format, q.name}); !slices.Contains(t.rows, row) {
			t.rows = append(t.rows, row)
			t.cells[row] = map[yearOfOrders]usage{}
		}
	}
}

func (t *yearTable) print() {
	fmt.Print("\nFor docs/performance.md:\n\n| |")
	for _, y := range t.years {
		fmt.Printf(" %s records: seconds | CPU seconds | MB read |", rounded(float64(y)))
	}
	fmt.Print("\n|---|", strings.Repeat("--:|", 3*len(t.years)), "\n")
	for _, row := range t.rows {
		fmt.Printf("| %s: %s |", row.format, row.question)
		for _, y := range t.years {
			used, ok := t.cells[row][y]
			if !ok {
				fmt.Print(" | | |")
				continue
			}
			fmt.Printf(" %s | %s | %s |",
				rounded(used.took.Seconds()), rounded(used.cpu.Seconds()), rounded(float64(used.Downloaded)/1e6))
		}
		fmt.Println()
	}
	fmt.Printf("\n%s\n\n", strings.Join(t.notes, "\n"))
}
