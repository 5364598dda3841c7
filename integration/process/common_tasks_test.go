package process

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// task is a broker on which one of the manual's common tasks runs as written.
type task struct {
	shell
	folder *workshop
}

func newTask(t *testing.T) task {
	kit.Tool(t, "jq")
	w := newWorkshop(t)
	server := kit.Start(t, map[string]string{
		"offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0", "log.cleaner.backoff.ms": "100",
	})
	w.env = append(w.env, "STRANDLINE_BOOTSTRAP="+server.Addr)
	return task{shell{server, t}, w}
}

func (k task) follow(steps string) string {
	k.t.Helper()
	return k.folder.run("bash", "-e", "-o", "pipefail", "-c", steps)
}

// records returns a topic's records in a format of consume, sorted.
func (k task) records(topic, format string) []string {
	k.t.Helper()
	return slices.Sorted(slices.Values(lines(k.does("", "consume", topic, "--exit-at-end", "--format", format+`\n`))))
}

func TestExportingATimeRange(t *testing.T) {
	k := newTask(t)
	k.does("", "topic", "create", "events", "--partitions", "6", "--config", "retention.ms=-1")
	start := time.Date(2026, 1, 31, 8, 0, 0, 0, time.UTC).UnixMilli()
	end := start + time.Hour.Milliseconds()
	var input strings.Builder
	for _, partition := range []int{0, 5} {
		for _, at := range []int64{start - 1, start, end - 1, end} {
			fmt.Fprintf(&input, `{"partition":%d,"timestamp":%d,"value":"v"}`+"\n", partition, at)
		}
	}
	k.does(input.String(), "produce", "events", "--input", "json")

	k.follow(kit.Recipe(t, "../../docs/cli.md", "Exporting a time range", "sh"))
	require.Equal(t, []string{
		fmt.Sprint("0 ", start), fmt.Sprint("0 ", end-1), fmt.Sprint("5 ", start), fmt.Sprint("5 ", end-1),
	}, k.records("events-copy", "%p %d"))
}

func TestLoadingHistory(t *testing.T) {
	k := newTask(t)
	var history, live strings.Builder
	for i := range 20 {
		fmt.Fprintf(&history, `{"timestamp": 1735689600000, "key": "user-%d", "value": "paid"}`+"\n", i)
		fmt.Fprintf(&live, "user-%d=paid\n", i)
	}
	k.does("", "topic", "create", "orders", "--partitions", "6")
	k.does(live.String(), "produce", "orders", "--key-separator", "=", "--partitioner", "murmur2")

	k.follow("cat > history.jsonl <<EOF\n" + history.String() + "EOF\n" +
		kit.Recipe(t, "../../docs/cli.md", "Loading history", "sh"))
	require.Equal(t, k.records("orders", "%p %k 1735689600000"), k.records("orders-history", "%p %k %d"))
}

func TestRepartitioningAKeyedTopic(t *testing.T) {
	k := newTask(t)
	var input strings.Builder
	for i := range 60 {
		fmt.Fprintf(&input, "user-%d=%d\n", i%30, i)
	}
	// The topic direct has the records where the producers will put them from now on.
	for topic, partitions := range map[string]string{"users": "3", "direct": "12"} {
		k.does("", "topic", "create", topic, "--partitions", partitions, "--config", "cleanup.policy=compact")
		k.does(input.String(), "produce", topic, "--key-separator", "=", "--partitioner", "murmur2")
	}

	k.follow(kit.Recipe(t, "../../docs/cli.md", "Repartitioning a keyed topic", "sh"))
	perKey := func(topic string) map[string]string {
		values := map[string]string{}
		for _, line := range lines(k.does("", "consume", topic, "--exit-at-end", "--format", `%p %k=%v\n`)) {
			place, value, _ := strings.Cut(line, "=")
			values[place] += value + " "
		}
		return values
	}
	require.Len(t, perKey("direct"), 30)
	require.Equal(t, perKey("direct"), perKey("users-v2"))
	require.Empty(t, k.does("", "consume", "users-v2", "--group", "readers", "--exit-at-end"))
}

func TestReplayingDeadLetters(t *testing.T) {
	k := newTask(t)
	k.does("", "topic", "create", "jobs")
	k.does("", "topic", "create", "dlq.jobs", "--config", "errors.deadletterqueue.group.enable=true")
	k.does("", "group", "alter", "workers", "--config", "errors.deadletterqueue.topic.name=dlq.jobs")
	const job = `{"key":"/w==","keyBase64":true,"value":"/gE=","valueBase64":true,"headers":[{"key":"type","value":"a"}]}`
	k.does(job+"\n"+`{"key":"k","value":null}`+"\n", "produce", "jobs", "--input", "json")
	k.does("", "consume", "jobs", "--share", "workers", "--exit-at-end", "--exec", "exit 65")
	kit.Eventually(t, time.Minute, "both letters are written", func() bool {
		return strings.Count(k.does("", "consume", "dlq.jobs", "--exit-at-end", "--format", `%o\n`), "\n") == 2
	})

	steps := kit.Recipe(t, "../../docs/queues.md", "Replaying dead letters", "sh")
	k.follow(steps)
	k.follow(steps) // replays nothing twice
	require.Equal(t, "ff fe01 type\n",
		k.does("", "consume", "jobs", "--share", "workers", "--exit-at-end", "--format", `%k{hex} %v{hex} %h{%k}\n`))
}

func TestErasingACustomer(t *testing.T) {
	const page, section = "../../docs/erasure.md", "In a compacted topic"
	k := newTask(t)
	k.does("", "topic", "create", "users", "--partitions", "3", "--config", "cleanup.policy=compact")
	// As after the topic has grown, the key is in two partitions.
	for _, partition := range []string{"0", "2"} {
		k.does("user-7=secret\nuser-70=kept\n", "produce", "users", "--key-separator", "=", "--partition", partition)
	}
	check := kit.Recipe(t, page, section, "bash")
	require.Contains(t, k.follow(check), "secret")

	k.follow(kit.Recipe(t, page, section, "sh"))
	require.Contains(
		t,
		k.does("", "topic", "describe", "users", "-o", "json"),
		`max.compaction.lag.ms","value":"86400000"`,
	)
	k.does("", "topic", "alter", "users", "--config", "max.compaction.lag.ms=1s")
	kit.Eventually(t, time.Minute, "the old values are gone", func() bool {
		return !strings.Contains(k.follow(check), "secret")
	})
	require.Equal(t, []string{"0 user-70=kept", "0 user-7=", "2 user-70=kept", "2 user-7="},
		k.records("users", "%p %k=%v"))

	// A key that is not text, as with Avro, is exported in base64.
	k.does("\xff\x01=secret\n", "produce", "users", "--key-separator", "=", "--partition", "1", "--raw")
	k.follow(strings.ReplaceAll(kit.Recipe(t, page, section, "sh"), "user-7", "'ff 01'"))
	require.Equal(t, "ff01=\n",
		k.does("", "consume", "users", "--partition", "1", "--last", "1", "--format", `%k{hex}=%v\n`))
}

func TestErasingACustomerWhoseKeyIsNotText(t *testing.T) {
	const page, section = "../../docs/erasure.md", "In a compacted topic"
	registry, _ := withRegistry(t)
	url := registry.Ready.Schemas
	registry.does(`"string"`, "schema", "register", "string", "-", "--type", "avro")
	registry.does(avroRecord("Customer", idField), "schema", "register", "record", "-")
	k := newTask(t)
	for _, c := range []struct {
		topic, input, search string
		flags                []string
	}{
		{
			"longs", "\x00\x00\x00\x00\x00\x00\x12\x63=secret\n\x00\x00\x00\x00\x00\x00\x12\xff=kept\n",
			"'00 00 00 00 00 00 12 63'",
			[]string{"--raw"},
		},
		{
			"strings", "\"4707\"=secret\n\"47070\"=kept\n",
			"4707 --schema-registry " + url,
			[]string{"--key-schema", "string", "--schema-registry", url},
		},
		{
			"records", "{\"id\":4707}=secret\n{\"id\":4708}=kept\n",
			`'{"id":4707}' --schema-registry ` + url,
			[]string{"--key-schema", "record", "--schema-registry", url},
		},
	} {
		// TestErasingACustomer has a key in hex too, and both schemas take the same steps.
		if c.topic != "records" && !kit.AllCases() {
			continue
		}
		k.does("", "topic", "create", c.topic, "--partitions", "3", "--config", "cleanup.policy=compact")
		k.does(c.input, append([]string{"produce", c.topic, "--key-separator", "="}, c.flags...)...)
		k.fails(1, "", []string{"consume", c.topic, "--search", "4707", "--in", "exact", "--exit-at-end"},
			"binary key '00 00 00 00 ", "--schema-registry")

		steps := strings.NewReplacer("users", c.topic, "user-7", c.search)
		check := steps.Replace(kit.Recipe(t, page, section, "bash"))
		require.Contains(t, k.follow(check), "secret")
		k.follow(steps.Replace(kit.Recipe(t, page, section, "sh")))
		k.does("", "topic", "alter", c.topic, "--config", "max.compaction.lag.ms=1s")
		kit.Eventually(t, time.Minute, "the old value is gone", func() bool {
			return !strings.Contains(k.follow(check), "secret")
		})
		require.Equal(t, []string{"=", "=kept"}, k.records(c.topic, "=%v"))
	}
}
