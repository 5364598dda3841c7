package integration

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// loseWrites backs the broker's disks up, calls write, and restores them. The broker then repeats its leader epochs.
func (s *site) loseWrites(write func()) {
	s.broker.Kill()
	backup := s.t.TempDir() + "/backup"
	require.NoError(s.t, exec.Command("cp", "-a", s.broker.Dir, backup).Run())
	s.broker.MustStart()
	s.producer = s.client()
	write()
	s.broker.Kill()
	require.NoError(s.t, os.RemoveAll(s.broker.Dir))
	require.NoError(s.t, os.Rename(backup, s.broker.Dir))
	s.broker.MustStart()
	s.producer = s.client()
}

// Compaction removes each table's last record. The tables of the logs that were cut must stop, and no others, whatever
// the order of the timestamps, the aborted records and the rows that a user has deleted.
func TestCutsOfCompactedLogsFollowTheModel(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{
		"listeners":                 "PLAINTEXT://" + kit.FreeAddr(t),
		"log.initial.task.delay.ms": "100",
		"log.cleaner.backoff.ms":    "100",
	})
	type scenario struct {
		topic, mode    string
		cut, backdated bool
	}
	var scenarios []scenario
	rounds := 1
	if kit.AllCases() {
		rounds = 12
	}
	for i := range rounds {
		scenarios = append(scenarios,
			scenario{fmt.Sprint("whole-latest-", i), "--latest", false, false},
			scenario{fmt.Sprint("whole-history-", i), "--keep-history", false, false},
			scenario{fmt.Sprint("cut-latest-", i), "--latest", true, i%2 == 0},
			scenario{fmt.Sprint("cut-history-", i), "--keep-history", true, i%2 == 0})
	}
	random := rand.New(rand.NewPCG(1, 0))
	earlier := func() time.Time { return time.Now().Add(-time.Duration(1+random.IntN(1000)) * time.Second) }
	transactions := s.client(kgo.TransactionalID("model"))
	for _, c := range scenarios {
		s.cli("", "topic", "create", c.topic, "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=200")
		s.put(c.topic, "first=kept")
		for range 1 + random.IntN(4) {
			require.NoError(t, transactions.BeginTransaction())
			for range 1 + random.IntN(4) {
				record := &kgo.Record{
					Topic:     c.topic,
					Key:       fmt.Append(nil, random.IntN(4)),
					Value:     []byte("v"),
					Timestamp: earlier(),
				}
				require.NoError(t, transactions.ProduceSync(t.Context(), record).FirstErr())
			}
			require.NoError(t, transactions.EndTransaction(t.Context(), random.IntN(3) > 0))
		}
		s.put(c.topic, "marker=decided")
		s.awaitLog(c.topic, "decided", true)
		s.produce(&kgo.Record{Topic: c.topic, Key: []byte("last"), Value: []byte("replaced"), Timestamp: earlier()})
	}
	s.loseWrites(func() {
		for _, c := range scenarios {
			if c.cut {
				s.put(c.topic, "a=lost", "b=lost")
			}
			s.copyAll(c.topic, c.mode)
		}
	})
	s.cli("", "tier", "resume")
	for _, c := range scenarios {
		first := &kgo.Record{Topic: c.topic, Key: []byte("c"), Value: []byte("new")}
		if c.backdated {
			first.Timestamp = earlier()
		}
		s.produce(first)
		s.put(c.topic, "last=replaced", "last=new")
	}
	for _, c := range scenarios {
		t.Log(c.topic)
		s.awaitLog(c.topic, "replaced", false)
		if c.cut {
			require.Contains(t, s.fails(1, "run", c.topic, c.mode, "--exit-at-end"), "was cut")
			s.copyAll(c.topic, c.mode, "--accept-gap")
			require.Contains(t, s.pairs(c.topic), "c=new")
		} else {
			s.engines(nil, "delete", s.location(c.topic))
			s.copyAll(c.topic, c.mode)
			require.Equal(t, []string{"c=new", "last=new"}, s.pairs(c.topic))
		}
	}
}

// All records have one timestamp, and compaction removes each table's last record. So only the rows can show a cut.
func TestLatestTablesAreComparedWithCompactedLogs(t *testing.T) {
	t.Parallel()
	s := newSite(t, map[string]string{
		"listeners":                 "PLAINTEXT://" + kit.FreeAddr(t),
		"log.initial.task.delay.ms": "100",
		"log.cleaner.backoff.ms":    "100",
	})
	schema := writeFile(t, `{"type": "object", "properties": {"name": {"type": "string"}}}`)
	const ann, deletion = `{"op":"c","after":{"name":"ann"}}`, `{"op":"d"}`
	scenarios := map[string]struct{ kept, lost, written, want string }{
		"all-compacted":   {"a=1", "b=lost c=lost", "z=gone z=gone z=1", "a=1 z=1"},
		"backdated":       {"a=1", "z=lost z=lost", "a=2 z=gone z=1", "a=2 z=1"},
		"new-key":         {"a=1", "z=lost z=lost", "b=1 z=gone z=1", "a=1 b=1 z=1"},
		"same-keys":       {"a=1", "b=lost z=lost", "b=1 z=gone z=1", "a=1 b=1 z=1"},
		"lost-tombstone":  {"a=1", "a", "z=gone z=1", "a=1 z=1"},
		"debezium":        {"a=" + ann, "a=" + deletion, "z=gone z=" + ann, "a=<nil> z=<nil>"},
		"whole":           {"a=1 b=1 b z=gone", "", "z=1", "a=1 z=1"},
		"whole-debezium":  {"a=" + ann + " b=" + deletion + " z=gone", "", "z=" + ann, "a=<nil> z=<nil>"},
		"whole-rewritten": {"a=1", "z=lost", "z=gone z=1", "a=1 z=1"},
	}
	if !kit.AllCases() { // TestComparisonOfATableWithItsLog in table/rules has these kinds of difference
		for _, topic := range []string{"all-compacted", "backdated", "new-key", "lost-tombstone", "whole-rewritten"} {
			delete(scenarios, topic)
		}
	}
	then := time.Now().Add(-time.Hour)
	put := func(topic, texts string) {
		for text := range strings.FieldsSeq(texts) {
			r := keyed(topic, text)
			r.Partition = 1
			r.Timestamp = then
			s.produce(r)
		}
	}
	for topic, c := range scenarios {
		s.cli("", "topic", "create", topic, "--partitions", "2", "--config", "cleanup.policy=compact",
			"--config", "max.compaction.lag.ms=200")
		put(topic, c.kept)
	}
	s.loseWrites(func() {
		for topic, c := range scenarios {
			put(topic, c.lost)
			if strings.HasSuffix(topic, "debezium") {
				s.copyAll(topic, "--debezium", "--schema", schema)
			} else {
				s.copyAll(topic, "--latest")
			}
		}
	})
	s.cli("", "tier", "resume")
	for topic, c := range scenarios {
		put(topic, c.written)
	}
	for topic, c := range scenarios {
		t.Run(topic, func(t *testing.T) {
			s := *s
			s.t = t
			s.awaitLog(topic, "gone", false)
			if !strings.HasPrefix(topic, "whole") {
				for range 2 {
					require.Regexp(t, "partition 1 was cut.*--accept-gap", s.fails(1, "run", topic, "--exit-at-end"))
				}
				s.copyAll(topic, "--accept-gap")
			}
			s.copyAll(topic)
			require.Equal(t, strings.Fields(c.want), s.pairs(topic))
		})
	}
}

// awaitLog waits until a topic's committed values have a text, or no longer have it.
func (s *site) awaitLog(topic, text string, present bool) {
	kit.Eventually(s.t, waitTimeout, "the log gains or loses "+text, func() bool {
		return strings.Contains(
			s.cli("", "consume", topic, "--offset", "0", "--exit-at-end", "--isolation-level", "read_committed"),
			text,
		) == present
	})
}

// A new table takes a log that starts above offset 0 for one that has lost rows.
func TestCompactionAloneGivesANewTableNoGap(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	set := map[string]string{
		"remote.store.url":                    "file://" + t.TempDir(),
		"log.remote.storage.compacted.enable": "true",
		"log.initial.task.delay.ms":           "100",
		"log.retention.check.interval.ms":     "100",
		"log.cleaner.backoff.ms":              "100",
		"remote.log.manager.task.interval.ms": "100",
	}
	s := newSite(t, set)
	for topic, tiered := range map[string]string{"local": "false", "tiered": "true"} {
		s.cli("", "topic", "create", topic, "--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=200",
			"--config", "remote.storage.enable="+tiered, "--config", "local.retention.ms=1")
		for _, record := range []string{"ann=old", "ann=older", "ann=new"} {
			s.put(topic, record)
			s.cli("", "tier", "flush")
		}
		s.awaitLog(topic, "old", false)
	}
	s.broker.Restart(false)
	require.Empty(t, s.fails(0, "run", "local", "tiered", "--latest", "--exit-at-end"))
	s.cli("", "tier", "flush")
	s.broker.Kill()
	s.broker = kit.Start(t, set)
	s.cli("", "tier", "recover", "--execute")
	require.Empty(t, s.fails(0, "run", "tiered", "--latest", "--exit-at-end", "--table", "new", "--group-suffix", "new"))
}
