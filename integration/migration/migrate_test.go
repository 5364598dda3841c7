package migration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestMain(m *testing.M) { kit.MainInMemory(m) }

// waitTimeout allows for two Java machines on a busy computer.
const waitTimeout = 3 * time.Minute

// side is one of the two clusters.
type side struct {
	t      *testing.T
	addr   string // one or more, with commas
	admin  *kadm.Client
	writer *kgo.Client
	login  []kgo.Opt
}

func newSide(t *testing.T, addr string, login ...kgo.Opt) *side {
	s := &side{t: t, addr: addr, login: login}
	s.writer = s.client()
	s.admin = kadm.NewClient(s.writer)
	return s
}

func (s *side) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(slices.Concat(opts, s.login), kgo.SeedBrokers(strings.Split(s.addr, ",")...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond))...)
	require.NoError(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *side) command(stdin string, args ...string) string {
	s.t.Helper()
	cmd := exec.Command(kit.Binary(s.t), append(args, "-b", s.addr, "--timeout", "60s")...)
	var stderr strings.Builder
	cmd.Stdin, cmd.Stderr = strings.NewReader(stdin), &stderr
	out, err := cmd.Output()
	require.NoError(s.t, err, "%v: %s", args, &stderr)
	return string(out)
}

// write puts a record for each value into both partitions of orders.
func (s *side) write(client *kgo.Client, values ...string) {
	s.t.Helper()
	var records []*kgo.Record
	for _, v := range values {
		for p := range int32(2) {
			records = append(records, &kgo.Record{
				Partition: p,
				Key:       []byte("k" + v),
				Value:     []byte(v),
				Headers:   []kgo.RecordHeader{{Key: "h", Value: []byte(v)}},
			})
		}
	}
	require.NoError(s.t, client.ProduceSync(s.t.Context(), records...).FirstErr())
}

// read returns the records of orders up to the value last in both partitions, sorted.
// With a group, it begins at the group's offsets and commits.
func (s *side) read(group, last string) (records []string) {
	s.t.Helper()
	opts := []kgo.Opt{kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
	if group != "" {
		opts = append(opts, kgo.ConsumerGroup(group), kgo.DisableAutoCommit())
	}
	client := s.client(opts...)
	defer client.Close()
	ctx, cancel := context.WithTimeout(s.t.Context(), waitTimeout)
	defer cancel()
	for ended := map[int32]bool{}; len(ended) < 2; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			records = append(records,
				fmt.Sprintf("%s %d %s %s %d", r.Value, r.Partition, r.Key, r.Headers, r.Timestamp.UnixMilli()))
			if string(r.Value) == last {
				ended[r.Partition] = true
			}
		})
		require.NoError(s.t, ctx.Err(), "read %v", records)
	}
	if group != "" {
		require.NoError(s.t, client.CommitUncommittedOffsets(ctx))
	}
	slices.Sort(records)
	return records
}

// awaitNoLag waits until the mirror has committed the end of orders for billing.
func (s *side) awaitNoLag() {
	s.t.Helper()
	kit.Eventually(s.t, waitTimeout, "the offsets of billing are translated", func() bool {
		ends, _ := s.admin.ListEndOffsets(s.t.Context(), "orders")
		committed, _ := s.admin.FetchOffsets(s.t.Context(), "billing")
		return !slices.ContainsFunc([]int32{0, 1}, func(p int32) bool {
			at, known := committed.Lookup("orders", p)
			return !known || at.At != ends["orders"][p].Offset
		})
	})
}

func (s *side) config(topic, key string) string {
	configs, err := s.admin.DescribeTopicConfigs(s.t.Context(), topic)
	require.NoError(s.t, err)
	for _, c := range configs[0].Configs {
		if c.Key == key {
			return c.MaybeValue()
		}
	}
	return ""
}

// forTests shortens the intervals, and fits the files to a Kafka with one broker.
const forTests = `
tasks.max=1
refresh.groups.interval.seconds=1
sync.topic.configs.interval.seconds=1
sync.group.offsets.interval.seconds=1
emit.checkpoints.interval.seconds=1
kafka.offset.flush.interval.ms=1000
strandline.offset.flush.interval.ms=1000
kafka.plugin.discovery=service_load
strandline.plugin.discovery=service_load
offset.storage.partitions=1
status.storage.partitions=1
kafka.offset.storage.replication.factor=1
kafka.config.storage.replication.factor=1
kafka.status.storage.replication.factor=1
strandline->kafka.offset-syncs.topic.replication.factor=1
strandline->kafka.checkpoints.topic.replication.factor=1
strandline->kafka.replication.factor=1
`

// mirror is a running MirrorMaker.
type mirror struct {
	cmd *exec.Cmd
	log string
}

func startMirror(t *testing.T, file string, kafka, strandline *side, more ...string) *mirror {
	t.Helper()
	properties, err := os.ReadFile(filepath.Join("../../docs/migrate", file))
	require.NoError(t, err)
	properties = fmt.Appendf(properties, "%skafka.bootstrap.servers=%s\nstrandline.bootstrap.servers=%s\n", forTests,
		kafka.addr, strandline.addr)
	properties = append(properties, strings.Join(more, "\n")...)
	path := filepath.Join(t.TempDir(), file)
	require.NoError(t, os.WriteFile(path, properties, 0o600))
	args := kit.MirrorMaker(t)
	// One test copies a batch of over 100 MiB, which MirrorMaker holds twice. Java takes the last limit that it is given.
	args = slices.Insert(args, slices.Index(args, "-cp"), "-Xmx1g")
	m := &mirror{cmd: exec.Command(kit.Tool(t, "java"), append(args, path)...), log: path + ".log"}
	log, err := os.Create(m.log)
	require.NoError(t, err)
	defer log.Close()
	m.cmd.Stdout, m.cmd.Stderr = log, log
	require.NoError(t, kit.StartChild(m.cmd))
	t.Cleanup(func() {
		_ = m.cmd.Process.Kill()
		_ = m.cmd.Wait()
		if t.Failed() {
			t.Log(m.said())
		}
	})
	return m
}

func (m *mirror) said() string {
	text, _ := os.ReadFile(m.log)
	return string(text)
}

func (m *mirror) stop() {
	_ = m.cmd.Process.Signal(syscall.SIGTERM)
	defer time.AfterFunc(waitTimeout, func() { _ = m.cmd.Process.Kill() }).Stop()
	_ = m.cmd.Wait()
}

// fill gives Kafka what the mirror or its default settings could get wrong.
func fill(kafka *side) {
	t := kafka.t
	kafka.command("", "topic", "create", "orders", "--partitions", "2", "--config", "retention.ms=864000000")
	kafka.command("", "topic", "create", "prices", "--config", "cleanup.policy=compact")
	kafka.command("tea=1\ntea=2\n", "produce", "prices", "--key-separator", "=")
	kafka.command("", "acl", "grant", "--principal", "shop", "--producer", "--topic", "orders",
		"--transactional-id", "pay")
	kafka.command("", "acl", "grant", "--principal", "billing", "--consumer", "--topic", "ord",
		"--group", "bill", "--prefixed")
	kafka.command("", "acl", "grant", "--principal", "*", "--deny", "--operation", "All", "--topic", "prices",
		"--host", "10.0.0.1")
	transactional := kafka.client(kgo.TransactionalID("pay"), kgo.TransactionTimeout(waitTimeout))
	require.NoError(t, transactional.BeginTransaction())
	kafka.write(transactional, "aborted")
	require.NoError(t, transactional.EndTransaction(t.Context(), kgo.TryAbort))
	kafka.write(kafka.writer, "a1", "a2", "a3")
}

func TestMirrorMakerToStrandline(t *testing.T) {
	t.Parallel()
	kit.MirrorMaker(t) // skips before anything starts
	both := map[string]string{
		"authorizer.class.name":                "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users":                          "User:ANONYMOUS",
		"group.initial.rebalance.delay.ms":     "0",
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
	}
	old := kit.NewKafka(t, t.TempDir(), "256M", both)
	old.QuickStart = true
	old.Start()
	both["remote.store.url"] = "file://" + t.TempDir()
	kafka, strandline := newSide(t, old.Addr), newSide(t, kit.StartCluster(t, 3, both).Node(1).Addr)
	fill(kafka)
	require.Len(t, kafka.read("billing", "a3"), 6)

	acls := kafka.command("", "acl", "list", "-o", "json")
	require.Contains(t, strandline.command(acls, "acl", "import", "-"), "granted 9 ACLs")
	kit.Eventually(t, waitTimeout, "the ACLs are equal", func() bool {
		return acls == strandline.command("", "acl", "list", "-o", "json")
	})

	startMirror(t, "to-strandline.properties", kafka, strandline)
	require.Equal(t, kafka.read("", "a3"), strandline.read("", "a3"))
	require.Equal(t, "864000000", strandline.config("orders", "retention.ms"))
	kafka.command("", "topic", "alter", "orders", "--config", "retention.ms=964000000")
	kit.Eventually(t, waitTimeout, "a changed config follows", func() bool {
		return strandline.config("orders", "retention.ms") == "964000000"
	})
	require.Equal(t, "true", strandline.config("orders", "remote.storage.enable"))
	kit.Eventually(t, waitTimeout, "the table is copied", func() bool {
		return strandline.command("", "consume", "prices", "--last", "1") == "2\n"
	})
	require.Equal(t, "compact", strandline.config("prices", "cleanup.policy"))

	t.Log("the consumers move, and get what is still written to Kafka")
	strandline.awaitNoLag()
	kafka.write(kafka.writer, "b1", "b2")
	require.Equal(t, kafka.read("", "b2")[6:], strandline.read("billing", "b2"))

	last := []string{
		"consume", "orders", "--partition", "1", "--last", "1", "--isolation-level", "read_committed", "-f", `%d %k %v\n`,
	}
	require.Equal(t, kafka.command("", last...), strandline.command("", last...))
}
