package integration

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// keyed returns a record that is given as KEY=VALUE, or as KEY for a tombstone.
func keyed(topic, text string) *kgo.Record {
	key, value, hasValue := strings.Cut(text, "=")
	r := &kgo.Record{Topic: topic, Key: []byte(key)}
	if hasValue {
		r.Value = []byte(value)
	}
	return r
}

// put produces keyed records to partition 0.
func (s *site) put(topic string, texts ...string) {
	s.t.Helper()
	var records []*kgo.Record
	for _, text := range texts {
		records = append(records, keyed(topic, text))
	}
	s.produce(records...)
}

// pairs returns a table's rows as KEY=VALUE, by partition and offset.
func (s *site) pairs(topic string) (pairs []string) {
	s.t.Helper()
	for _, r := range s.read(s.location(topic), "_kafka_partition", "_offset", "_key", "_value") {
		pairs = append(pairs, fmt.Sprint(r["_key"], "=", r["_value"]))
	}
	return pairs
}

func metricsAt(t testing.TB, address string) string {
	answer, err := http.Get("http://" + address + "/metrics")
	require.NoError(t, err)
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return string(text)
}

func TestLatestKeepsOneRowForEachKey(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=compact")
	s.put("users", "ann=1", "bob=1", "ann=2", "cid=1", "cid", "dan")
	require.Regexp(t, "--latest .* --keep-history", s.fails(1, "run", "users"))
	require.Contains(t, s.copyAll("users", "--latest"), "added or replaced 2 rows")
	require.Equal(t, []string{"bob=1", "ann=2"}, s.pairs("users"))
	s.put("users", "eve=1")
	s.copyAll("users", "--latest")
	got := s.status("users")
	require.Equal(t, []any{"latest", "", new(0)}, []any{got.Mode, got.Warning, got.Rewritten})

	address := kit.FreeAddr(t)
	w := s.start("users", "--interval", "100ms", "--metrics", address) // the table remembers --latest
	w.await(t, "copying the topic")
	s.put("users", "bob")
	kit.Eventually(t, waitTimeout, "the metrics show the commit", func() bool {
		return strings.Contains(metricsAt(t, address), `strandline_table_commits_total{topic="users"} 1`)
	})
	got = s.status("users")
	require.Positive(t, *got.Rewritten)
	metrics := metricsAt(t, address)
	require.Contains(t, metrics, fmt.Sprintf(`_last_commit_rewritten_bytes{topic="users"} %d`, *got.Rewritten))
	require.Contains(t, metrics, fmt.Sprintf(`_last_commit_seconds{topic="users"} %v`, float64(got.CommitMs)/1000))
	require.Regexp(t, `commit took +\d.*s\nrewritten +\d`, s.cli("", s.args([]string{"status", "users"})...))
	require.NotContains(t, w.log(), "WARN")

	s.cli("", "topic", "alter", "users", "--partitions", "2", "--force")
	require.NoError(t, s.client().ProduceSync(t.Context(),
		&kgo.Record{Topic: "users", Partition: 1, Key: []byte("ann"), Value: []byte("3")}).FirstErr())
	w.await(t, "new partition, so a key may have two rows")
	s.awaitRows("users", 3) // the warning comes before the partition's first record
	require.Zero(t, w.end(syscall.SIGTERM))
	require.Equal(t, []string{"ann=2", "eve=1", "ann=3"}, s.pairs("users"))
	s.put("users", "ann")
	require.Contains(t, s.fails(0, "run", "users", "--exit-at-end", "--no-maintenance"), "deleted values stay")
	require.Equal(t, []string{"eve=1", "ann=3"}, s.pairs("users"))
}

func TestLatestRefusals(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	s.put("users", "ann=1")
	s.produce(&kgo.Record{Topic: "users", Value: []byte("1")}, &kgo.Record{Topic: "users"})
	require.Contains(t, s.fails(2, "run", "users", "--latest", "--keep-history"), "leave out one of")
	require.Contains(t, s.fails(2, "run", "users", "--latest", "--retention", "1d"), "leave out one of")
	s.copyAll("users", "--table", "all")
	require.Contains(t, s.fails(1, "run", "users", "--table", "all", "--latest"), "cannot be converted")

	require.Contains(t, s.copyAll("users", "--latest"), "added or replaced 3 rows, 2 of them bad")
	require.Contains(t, s.read(s.location("users"))[1]["_error"], "has no key")
	require.Contains(t, s.fails(1, "run", "users", "--keep-history"), "leave out --keep-history")
	require.Contains(t, s.fails(1, "run", "users", "--retention", "1d"), "leave out --retention")

	s.cli("", "topic", "delete", "users")
	s.cli("", "topic", "create", "users")
	const recreated = "created again.*start a new table with --table"
	require.Regexp(t, recreated, s.fails(1, "run", "users", "--accept-gap"))
	require.Regexp(t, recreated, s.status("users").Stopped)
	s.copyAll("users", "--latest", "--table", "new")
}

func TestLatestFromTheTier(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{
		"remote.store.url":                    "file://" + t.TempDir(),
		"log.remote.storage.compacted.enable": "true",
		"log.initial.task.delay.ms":           "100",
		"log.retention.check.interval.ms":     "100",
		"log.cleaner.backoff.ms":              "100",
		"remote.log.manager.task.interval.ms": "100",
	})
	for _, policy := range []string{"delete", "compact"} {
		s.cli("", "topic", "create", policy, "--config", "cleanup.policy="+policy, "--config", "local.retention.ms=1",
			"--config", "remote.storage.enable=true", "--config", "max.compaction.lag.ms=200")
		for _, records := range [][]string{{"ann=old", "bob=old", "cid=1"}, {"ann=2", "bob"}, {"dan=old", "dan=1"}} {
			s.put(policy, records...)
			s.cli("", "tier", "flush")
		}
		kit.Eventually(t, waitTimeout, "the records are only in the tier", func() bool {
			return kit.FileBytes(t, filepath.Join(s.broker.Dir, "logs", policy+"-0"), ".log") == 0
		})
		kit.Eventually(t, waitTimeout, "the tier is compacted", func() bool {
			return policy == "delete" ||
				!strings.Contains(s.cli("", "consume", policy, "--offset", "0", "--exit-at-end"), "old")
		})
		require.Empty(t, s.fails(0, "run", policy, "--latest", "--exit-at-end"))
		require.Equal(t, []string{"cid=1", "ann=2", "dan=1"}, s.pairs(policy), policy)
	}
}

// The gate has a trim in TestGapsStopTheTable. In table/rules, TestAcceptedGapsMakeATableReadAgain and
// TestAStopSaysWhatAcceptingDoes have the effect on latest values.
func TestLatestAfterATrim(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	s.put("users", "ann=1")
	s.copyAll("users", "--latest")
	s.put("users", "ann", "bob=1")
	s.cli("", "topic", "trim", "users", "--before", "2", "--execute")
	const effect = "keeps the outdated row"
	require.Contains(t, s.fails(1, "run", "users", "--exit-at-end"), effect)
	require.Contains(t, s.status("users").Stopped, effect)
	require.Regexp(t, "WARN.*"+effect, s.fails(0, "run", "users", "--exit-at-end", "--accept-gap"))
	require.Equal(t, []string{"ann=1", "bob=1"}, s.pairs("users"))
}

func TestLatestDeletesReplacedValuesBetweenCommits(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	s.put("users", "ann=1")
	s.copyAll("users", "--latest")
	folder := strings.TrimPrefix(s.location("users"), "file://")
	old, err := filepath.Glob(folder + "/data/*.parquet")
	require.NoError(t, err)
	require.Len(t, old, 1)
	metadata := strings.TrimPrefix(s.status("users").Metadata, "file://")
	text, err := os.ReadFile(metadata)
	require.NoError(t, err)
	brief := strings.Replace(string(text), `"properties":{`,
		`"properties":{"history.expire.max-snapshot-age-ms":"5000",`, 1)
	require.NoError(t, os.WriteFile(metadata, []byte(brief), 0o600))

	s.put("users", "ann=2")
	s.start("users", "--interval", "6h")
	kit.Eventually(t, waitTimeout, "the replaced file is deleted", func() bool {
		_, err := os.Stat(old[0])
		return os.IsNotExist(err)
	})
	require.Equal(t, []string{"ann=2"}, s.pairs("users"))
}

func TestLatestWarnsOnlyOfRegisteredKeySchemas(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"schema.registry.listeners": "http://" + kit.FreeAddr(t)})
	s.cli("", "topic", "create", "users")
	s.register("users-value", "avro", `"string"`)
	s.register("users-key", "avro", `"int"`)
	const value = "=\x00\x00\x00\x00\x01\x02a"
	// These are the longs 1<<24, 2<<24 and 3<<24.
	s.put("users", "\x00\x00\x00\x00\x01\x00\x00\x00"+value, "\x00\x00\x00\x00\x02\x00\x00\x00"+value,
		"\x00\x00\x00\x00\x03\x00\x00\x00"+value)
	require.Empty(t, s.fails(0, "run", "users", "--latest", "--exit-at-end"))

	s.cli("", "topic", "create", "framed")
	s.put("framed", "\x00\x00\x00\x00\x01\x02a"+value, "\x00\x00\x00\x00\x02\x02"+value)
	require.Contains(t, s.fails(0, "run", "framed", "--latest", "--exit-at-end"), "more than one schema")
}

func TestLatestAfterAMissedTombstone(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"log.initial.task.delay.ms": "100", "log.cleaner.backoff.ms": "100"})
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=200",
		"--config", "delete.retention.ms=100")
	s.put("users", "ann=secret", "bob=1")
	s.copyAll("users", "--latest")
	s.put("users", "ann")
	kit.Eventually(t, waitTimeout, "compaction removes the tombstone", func() bool {
		s.put("users", "cid=1")
		return !strings.Contains(s.cli("", "consume", "users", "--offset", "0", "--exit-at-end", "-o", "json"), `"ann"`)
	})
	require.Regexp(t, "tombstone.*--accept-gap.*snapshot without the rows", s.fails(1, "run", "users", "--exit-at-end"))
	s.cli("", "topic", "alter", "users", "--config", "delete.retention.ms=86400000")
	require.Contains(t, s.fails(0, "run", "users", "--exit-at-end", "--accept-gap"), "reads those records again")
	require.Equal(t, []string{"bob=1", "cid=1"}, s.pairs("users"))
	require.Empty(t, s.fails(0, "run", "users", "--exit-at-end"))
}

func TestLatestStopsIfAFirstCopyOutlastsTombstones(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"log.initial.task.delay.ms": "100", "log.cleaner.backoff.ms": "100"})
	s.cli("", "topic", "create", "users", "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=200",
		"--config", "delete.retention.ms=0")
	plain := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range 6 { // more than one fetch
		large := &kgo.Record{Topic: "users", Key: fmt.Append(nil, i), Value: make([]byte, 900_000)}
		require.NoError(t, plain.ProduceSync(t.Context(), large).FirstErr())
	}
	s.put("users", "ann=old")
	kit.Eventually(t, waitTimeout, "compaction leaves a hole", func() bool {
		s.put("users", "ann=new")
		return !strings.Contains(s.cli("", "consume", "users", "--offset", "6", "--exit-at-end"), "old")
	})
	run := []string{"run", "users", "--latest", "--exit-at-end", "--accept-gap"}
	require.Contains(t, s.fails(1, run...), "delete.retention.ms of 0")
	s.cli("", "topic", "alter", "users", "--config", "delete.retention.ms=86400000")
	s.fails(0, run...)
	require.Equal(t, 7, s.status("users").Rows)
}

func TestLatestAfterARollbackThatKeepsTheNumberOfRows(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	location := s.location("users")
	s.put("users", "ann=1", "bob=1")
	s.copyAll("users", "--latest")
	s.put("users", "ann=2")
	s.copyAll("users")
	s.engines(nil, "rollback", location)
	s.engines(nil, "rewrite", location)
	for n := 1; fmt.Sprint(n) != hint(location); n++ {
		_ = os.Remove(fmt.Sprintf("%s/metadata/v%d.metadata.json", strings.TrimPrefix(location, "file://"), n))
	}
	require.Regexp(t, "rolled back.*--accept-gap.*snapshot without the rows", s.fails(1, "run", "users"))
	s.copyAll("users", "--accept-gap")
	require.Equal(t, []string{"bob=1", "ann=2"}, s.pairs("users"))
}

// In the long form, each commit waits until the topic has more new records than the writer reads at once. The gate has
// the rule for the lag in TestOnlyABacklogThatKeepsGrowingCounts of table/rules.
func TestLatestWarnsOfVersionsAndOfAGrowingLag(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "users")
	s.put("users", "ann=1")
	s.onMinIO().Set(func(r *http.Request) kit.Fault {
		if kit.AllCases() && r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "-list.avro") {
			records := make([]*kgo.Record, 120_000)
			for i := range records {
				records[i] = &kgo.Record{Topic: "users", Key: []byte("k"), Value: []byte("v")}
			}
			_ = s.producer.ProduceSync(t.Context(), records...) // the writer's warning shows that this has worked
		}
		return kit.Fault{}
	})
	require.NoError(t, s.minio.Client().EnableVersioning(t.Context(), s.minio.Bucket))
	w := s.start("users", "--latest", "--interval", "1ns")
	w.await(t, "the bucket has versioning or soft delete")
	if kit.AllCases() {
		w.await(t, "the lag keeps growing")
	}
}

// BenchmarkLatest fills a table with rows of 200 bytes, and then changes a hundredth of the keys in one commit.
func BenchmarkLatest(b *testing.B) {
	schema := writeFile(b, `{"type": "object", "properties": {"id": {"type": "integer"}, "user": {"type": "string"},
		"url": {"type": "string"}, "amount": {"type": "number"}, "token": {"type": "string"}, "agent": {"type": "string"}}}`)
	for _, millions := range []int{1, 10} {
		b.Run(fmt.Sprint("millions=", millions), func(b *testing.B) {
			s, rows, random := newSite(b, nil), millions*1_000_000, rand.New(rand.NewPCG(1, 2))
			s.cli("", "topic", "create", "users", "--partitions", "6")
			run := func(name string, count int, idOf func(int) int) {
				for i := range count {
					id := idOf(i)
					s.producer.Produce(b.Context(), &kgo.Record{
						Topic:     "users",
						Partition: int32(id / 1000 % 6),
						Key:       fmt.Append(nil, "user-", id),
						Value: fmt.Appendf(nil, `{"id":%d,"user":"user-%d","url":"https://shop.example/items/%x","amount":%.2f,`+
							`"token":"%x%x","agent":"Mozilla/5.0 (X11; Linux) Firefox/%d.0"}`, id, random.IntN(1e6), random.Uint64(),
							random.Float64()*500, random.Uint64(), random.Uint64(), random.IntN(40)),
					}, nil)
				}
				require.NoError(b, s.producer.Flush(b.Context()))
				w := s.start("users", "--latest", "--schema", schema, "--exit-at-end", "--interval", "1h")
				require.Zero(b, w.end(0))
				used := w.ProcessState
				b.ReportMetric((used.UserTime() + used.SystemTime()).Seconds(), name+"-CPU-s")
				b.ReportMetric(float64(used.SysUsage().(*syscall.Rusage).Maxrss)/1024, name+"-peak-MiB")
				b.ReportMetric(float64(*s.status("users").Rewritten)/1e6, name+"-rewritten-MB")
			}
			run("fill", rows, func(i int) int { return i })
			run("update", rows/100, func(int) int { return random.IntN(rows) })
			require.Equal(b, rows, s.status("users").Rows)
			run("insert", 10_000, func(i int) int { return rows + i })
		})
	}
}
