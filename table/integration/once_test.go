package integration

import (
	"context"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/internal/chans"
)

// load writes transactions to three partitions and aborts every third. stop returns the committed records.
func (s *site) load(topic string) (stop func() []*kgo.Record) {
	producer := s.client(kgo.TransactionalID("load"))
	ctx, cancel := context.WithCancel(s.t.Context())
	var committed []*kgo.Record
	var failure error
	var done sync.WaitGroup
	done.Go(func() {
		for n := 0; failure == nil && (n < 3 || chans.Sleep(ctx, 40*time.Millisecond)); n++ {
			records := append(numbered(topic, int32(n%3), 10*n, 3), numbered(topic, int32(n%2), 10*n+5, 2)...)
			records[0].Timestamp = time.Now().AddDate(0, 0, -n%3)
			commit := kgo.TransactionEndTry(n%3 != 1)
			if failure = producer.BeginTransaction(); failure == nil {
				failure = producer.ProduceSync(s.t.Context(), records...).FirstErr()
			}
			if failure == nil {
				failure = producer.EndTransaction(s.t.Context(), commit)
			}
			if commit {
				committed = append(committed, records...)
			}
		}
	})
	return func() []*kgo.Record {
		cancel()
		done.Wait()
		require.NoError(s.t, failure)
		return committed
	}
}

func hint(location string) string {
	text, _ := os.ReadFile(filepath.Join(strings.TrimPrefix(location, "file://"), "metadata/version-hint.text"))
	return string(text)
}

// Two writers run, and one of them is paused or killed at a time. On MinIO, commits also lose their
// answers. This is apache/iceberg 17340, where two commits added the same files, and
// linkedin/iceberg 124, where the files of a commit with an unknown result were deleted.
func TestExactlyOnceThroughKillsAndPauses(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"directory", "MinIO"} {
		t.Run(store, func(t *testing.T) {
			if store == "directory" { // in the gate, two writers of TestLatestValuesFollowTheModel share a directory
				kit.OnlyLong(t)
			}
			t.Parallel()
			s := newSite(t, nil)
			version := func() any { return hint(s.location("events")) }
			var lost atomic.Int64
			if store == "MinIO" {
				var commits atomic.Int64
				version = func() any { return commits.Load() }
				s.onMinIO().Set(func(r *http.Request) kit.Fault {
					if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, ".metadata.json") && commits.Add(1)%4 < 2 {
						lost.Add(1)
						return kit.Fault{LoseAnswer: true}
					}
					return kit.Fault{}
				})
			}
			s.cli("", "topic", "create", "events", "--partitions", "3")
			stop := s.load("events")
			advance := func() {
				before := version()
				kit.Eventually(t, waitTimeout, "a commit", func() bool { return version() != before })
			}
			random := rand.New(rand.NewPCG(1, 2))
			moment := func() { chans.Sleep(t.Context(), time.Duration(random.IntN(150))*time.Millisecond) }
			other := s.start("events", "--interval", "70ms")
			other.await(t, "copying the topic")
			logged, loggedAt := "", 0
			for kill := range size(4, 100) {
				if kill%2 == 0 {
					require.NoError(t, other.Process.Signal(syscall.SIGSTOP))
				}
				w := s.start("events", "--interval", "50ms")
				w.await(t, "copying the topic")
				advance()
				moment()
				require.NoError(t, other.Process.Signal(syscall.SIGCONT))
				moment()
				require.Equal(t, -1, w.end(syscall.SIGKILL), w.log())
				// The other writers overtake the paused one, which logs that.
				other.requireRunning(t)
				if text := other.log(); text != logged {
					logged, loggedAt = text, kill
				}
				require.Less(t, kill-loggedAt, 12, "the paused writer no longer logs")
			}
			committed := stop()
			s.awaitRows("events", len(committed))
			require.Zero(t, other.end(syscall.SIGTERM), other.log())
			require.NotContains(t, other.log(), "a step did not return")
			s.copyAll("events")
			s.requireExactly(s.location("events"), committed)
			require.True(t, store != "MinIO" || lost.Load() > 0)
			t.Logf("%d rows, %d lost answers, %d restarts of the paused writer",
				len(committed), lost.Load(), strings.Count(other.log(), "reading on"))
		})
	}
}

func TestExactlyOnceThroughFailovers(t *testing.T) {
	kit.OnlyLong(t)
	c := kit.StartCluster(t, 3, map[string]string{
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
	})
	s := &site{t: t, broker: c.Node(1), warehouse: "file://" + t.TempDir()}
	c.CreateTopic("events", 3, 3)
	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w := s.start("events", "--interval", "200ms")
	w.await(t, "copying the topic")
	var records []*kgo.Record
	for id := int32(1); id <= 3; id++ {
		c.Node(id).Kill()
		for partition := range int32(3) {
			more := numbered("events", partition, len(records), 10)
			require.NoError(t, producer.ProduceSync(t.Context(), more...).FirstErr())
			records = append(records, more...)
		}
		s.broker = c.Node(id%3 + 1)
		s.awaitRows("events", len(records))
		c.Start(id)
		c.AwaitInSync("events")
	}
	require.Zero(t, w.end(syscall.SIGTERM))
	s.requireExactly(s.location("events"), records)
}

// A new table starts in the tier (apache/iceberg 13536), passes markers and aborted records at the
// end, stops before an open transaction, and finds added partitions.
func TestPositions(t *testing.T) {
	t.Parallel()
	tier := t.TempDir()
	s := newSite(t, map[string]string{
		"remote.store.url":                    "file://" + tier,
		"log.initial.task.delay.ms":           "100",
		"log.retention.check.interval.ms":     "100",
		"remote.log.manager.task.interval.ms": "100",
	})
	s.cli("", "topic", "create", "events", "--config", "segment.bytes=1048576", "--config", "local.retention.bytes=1")
	plain := s.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	want := numbered("events", 0, 0, 30)
	for _, r := range want {
		r.Key = make([]byte, 100_000)
	}
	require.NoError(t, plain.ProduceSync(t.Context(), want...).FirstErr())
	kit.Eventually(t, waitTimeout, "the first segment is only in the tier", func() bool {
		first, _ := filepath.Glob(filepath.Join(s.broker.Dir, "logs/events-0/00000000000000000000.log"))
		return first == nil
	})
	transactional := s.client(kgo.TransactionalID("t"), kgo.TransactionTimeout(10*time.Minute))
	begin := func(records []*kgo.Record) {
		require.NoError(t, transactional.BeginTransaction())
		require.NoError(t, transactional.ProduceSync(t.Context(), records...).FirstErr())
	}
	begin(numbered("events", 0, 100, 5))
	require.NoError(t, transactional.EndTransaction(t.Context(), kgo.TryAbort))
	open := numbered("events", 0, 200, 2)
	begin(open)
	require.Contains(t, s.copyAll("events"), "added 30 rows")
	require.Equal(t, new(0), s.status("events").Lag)
	require.Regexp(t, `events +0 +36 `, s.cli("", "group", "describe", "strandline-table-events"))

	idle := hint(s.location("events"))
	s.copyAll("events")
	require.Equal(t, idle, hint(s.location("events")), "an idle topic commits nothing")

	address := kit.FreeAddr(t)
	w := s.start("events", "--interval", "100ms", "--metrics", address)
	w.await(t, "copying the topic")
	require.NoError(t, transactional.EndTransaction(t.Context(), kgo.TryCommit))
	s.cli("", "topic", "alter", "events", "--partitions", "2")
	added := numbered("events", 1, 300, 3)
	require.NoError(t, s.client().ProduceSync(t.Context(), added...).FirstErr())
	var metrics string
	kit.Eventually(t, waitTimeout, "the metrics count the rows", func() bool {
		metrics = metricsAt(t, address)
		return strings.Contains(metrics, `strandline_table_rows_total{topic="events"} 5`) &&
			strings.Contains(metrics, `strandline_table_lag_offsets{topic="events"} 0`)
	})
	manual, err := os.ReadFile("../../docs/tables.md")
	require.NoError(t, err)
	names := regexp.MustCompile(`strandline_table_\w+`)
	require.ElementsMatch(t, names.FindAllString(string(manual), -1), slices.Compact(names.FindAllString(metrics, -1)))
	require.Zero(t, w.end(syscall.SIGTERM))
	s.requireExactly(s.location("events"), append(append(want, open...), added...))

	s.warehouse = "file://" + tier + "/tables"
	require.Contains(t, s.fails(2, "run", "events"), "is inside the tier")
}

// Another engine rewrites the files and expires the writer's snapshots (apache/iceberg 5846).
// A rollback takes the position back.
func TestPositionSurvivesAnotherEngine(t *testing.T) {
	t.Parallel()
	s := newSite(t, nil)
	s.cli("", "topic", "create", "events")
	records := numbered("events", 0, 0, 9)
	for i, change := range []string{"", "rollback", "rewrite"} {
		s.produce(records[2*i : 2*i+2]...)
		s.copyAll("events")
		if change != "" {
			s.engines(nil, change, s.location("events"))
		}
	}
	s.produce(records[6:]...)
	require.Contains(t, s.copyAll("events"), "added 3 rows")
	s.requireExactly(s.location("events"), records)
}

func TestTheTableWaitsForTheCluster(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{"listeners": "PLAINTEXT://" + kit.FreeAddr(t)})
	s.cli("", "topic", "create", "events")
	records := numbered("events", 0, 0, 4)
	s.produce(records[:2]...)
	w := s.start("events", "--interval", "100ms")
	s.awaitRows("events", 2)
	s.broker.Kill()
	require.Contains(t, s.fails(1, "run", "events", "--exit-at-end", "--timeout", "1s"),
		"could not read the topic within 1s")
	w.await(t, "waiting to read the topic")
	s.broker.MustStart()
	s.produce(records[2:]...)
	s.awaitRows("events", 4)
	require.Zero(t, w.end(syscall.SIGTERM))
	require.Equal(t, 4, s.status("events").Rows)
}
