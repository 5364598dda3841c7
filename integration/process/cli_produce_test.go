package process

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit"
)

func TestProduceFitsItsBatchesToTheTopic(t *testing.T) {
	s := shell{kit.Start(t, map[string]string{"message.max.bytes": "8192"}), t}
	s.does("", "topic", "create", "small", "--config", "max.message.bytes=4096")
	s.does("", "topic", "create", "short", "--config", "internal.segment.bytes=4096")
	in := strings.Repeat(strings.Repeat("x", 99)+"\n", 200)
	for _, topic := range []string{"small", "short", "created-by-produce"} {
		s.does(in, "produce", topic)
		require.Equal(t, in, s.does("", "consume", topic, "--exit-at-end"), topic)
	}
	// The limit applies after compression.
	s.does(strings.Repeat("x", 100_000), "produce", "small", "--compression", "zstd")
}

func TestFailedProduceSaysWhereToResume(t *testing.T) {
	s := shell{kit.Start(t, nil), t}
	var good strings.Builder
	for i := range 100 {
		good.WriteString(itoa(i) + "=v\n")
	}
	for topic, c := range map[string]struct{ config, bad, want string }{
		"keyless": {"cleanup.policy=compact", "plain", "line 101 has no key"},
		"huge":    {"cleanup.policy=delete", strings.Repeat("x", 2<<20), "MESSAGE_TOO_LARGE: line 101 is larger"},
		"large":   {"max.message.bytes=4096", strings.Repeat("x", 5000), "MESSAGE_TOO_LARGE: line 101 is larger"},
	} {
		s.does("", "topic", "create", topic, "--partitions", "3", "--config", c.config)
		s.fails(1, good.String()+c.bad+"\n"+good.String(), []string{"produce", topic, "--key-separator", "="},
			c.want, "all lines before line 101 are stored", "produced 100 records")
		require.ElementsMatch(t, lines(good.String()),
			lines(s.does("", "consume", topic, "--exit-at-end", "--key-separator", "=")))
	}
}

func TestCommandsNameAFullDisk(t *testing.T) {
	s := shell{kit.Start(t, map[string]string{"disk.reserved.bytes": itoa(1 << 60)}), t}
	s.does("", "topic", "create", "t")
	kit.Eventually(t, time.Minute, "the check fails", func() bool {
		_, stderr, code := s.CLI("", "cluster", "status", "--check")
		return code == 1 && strings.Contains(stderr, "not healthy: node 1: log directory")
	})
	stdout, _, _ := s.CLI("", "cluster", "status", "-o", "json")
	var status report.Cluster
	require.NoError(t, json.Unmarshal([]byte(stdout), &status))
	require.NotEmpty(t, status.Nodes[0].Full)
	require.Contains(t, status.Nodes[0].Full[0], "log directory ")
	kit.Eventually(t, time.Minute, "produce names the cause", func() bool {
		_, stderr, code := s.CLI("x\n", "produce", "t", "--timeout", "300ms")
		return code == 1 && strings.Contains(stderr, "is full, writes are refused")
	})
}

func TestProduceTakesBackTheJSONOfConsume(t *testing.T) {
	s := shell{kit.Start(t, nil), t}
	s.does("", "topic", "create", "t", "--partitions", "3", "--config", "retention.ms=-1")
	records := []string{
		`{"partition":2,"offset":0,"timestamp":1600000000000,"key":null,"value":"","headers":[]}`,
		`{"partition":2,"offset":1,"timestamp":0,"key":"","value":null,"headers":[{"key":"a","value":"1"},{"key":"a","value":null},{"key":"/w==","value":"","keyBase64":true}]}`,
		`{"partition":2,"offset":2,"timestamp":-1,"key":"/w==","value":"ü","headers":[],"keyBase64":true}`,
		`{"partition":0,"offset":0,"timestamp":5,"key":null,"value":"` + strings.Repeat("x", 1_040_000) + `","headers":[]}`,
	}
	s.does(strings.Join(records, "\n"), "produce", "t", "--input", "json")
	require.ElementsMatch(t, records, lines(s.does("", "consume", "t", "--exit-at-end", "-o", "json")))
	s.fails(2, "", []string{"produce", "t", "--input", "json", "--partition", "1"}, "leave out --partition")
	s.fails(1, `{"partition":3,"value":""}`, []string{"produce", "t", "--input", "json"}, "line 1 is for partition 3",
		"produced 0 records")

	good := strings.Repeat(`{"partition":0,"key":"k","value":"v"}`+"\n", 100)
	for topic, c := range map[string]struct{ config, bad, want string }{
		"narrow":  {"cleanup.policy=delete", `{"partition":1,"value":""}`, "line 101 is for partition 1"},
		"decoded": {"cleanup.policy=delete", `{"partition":0,"value":"a","valueSchemaId":1}`, "--decode"},
		"keyless": {"cleanup.policy=compact", `{"partition":0,"value":""}`, "line 101 has no key"},
		"strict": {
			"message.timestamp.before.max.ms=3600000", `{"partition":0,"timestamp":1,"value":""}`,
			"INVALID_TIMESTAMP: line 101 has a timestamp",
		},
		"small": {"max.message.bytes=4096", records[3], "MESSAGE_TOO_LARGE: line 101 is larger"},
	} {
		s.does("", "topic", "create", topic, "--partitions", "1", "--config", c.config)
		s.fails(1, good+c.bad+"\n"+good, []string{"produce", topic, "--input", "json"}, c.want,
			"all lines before line 101 are stored", "produced 100 records")
		require.Len(t, lines(s.does("", "consume", topic, "--exit-at-end")), 100, topic)
	}
}

func TestOneLoadByAnotherClientDoesNotMoveATopicsKeys(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	load := func(topic, prefix string, count int, more ...string) (stderr string) {
		lines := strings.Join(kit.Numbered(prefix, count), "=v\n") + "=v\n"
		_, stderr, code := s.CLI(lines, append([]string{"produce", topic, "--key-separator", "="}, more...)...)
		require.Zero(t, code, stderr)
		return stderr
	}
	for _, topic := range []string{"java", "librdkafka"} {
		s.does("", "topic", "create", topic, "--partitions", "2")
	}
	load("java", "user", 600, "--partitioner", "murmur2")
	load("java", "visitor", 600, "--partitioner", "crc32")
	require.Contains(t, load("java", "user", 10), "warning: keys are placed by Java's hash")

	load("librdkafka", "user", 1200, "--partitioner", "crc32")
	require.Contains(t, load("librdkafka", "user", 10), "keys are placed by crc32")
}

func TestOneKeyedRecordDownloadsAboutAMegabyte(t *testing.T) {
	t.Parallel()
	s := shell{kit.Start(t, nil), t}
	// load writes 3 MB, in batches of a few records.
	load := func(topic string, keys int, hash string) {
		var input strings.Builder
		for i := range 6000 {
			fmt.Fprintf(&input, "user-%d=%0500d\n", i%keys, i)
		}
		s.does(input.String(), "produce", topic, "--key-separator", "=", "--partitioner", hash)
	}
	for topic, c := range map[string]struct {
		policy string
		keys   int
	}{"few-keys": {"delete", 16}, "many-keys": {"delete", 6000}, "compacted": {"compact", 6000}} {
		s.line(
			0,
			"topic create %s --partitions 24 --config max.message.bytes=8000 --config cleanup.policy=%s",
			topic,
			c.policy,
		)
		load(topic, c.keys, "crc32")
		// A busy machine can outlast the sample's wait. Java's hash agrees on this key, so such a try leaves no doubt.
		kit.Eventually(t, kit.ClusterTimeout, "a small sample shows the hash of "+topic, func() bool {
			before := s.Metric("strandline_fetch_bytes_total")
			_, stderr, code := s.CLI("user-1=new", "produce", topic, "--key-separator", "=")
			bytes := s.Metric("strandline_fetch_bytes_total") - before
			return code == 0 && strings.Contains(stderr, "keys are placed by crc32") && bytes < 1.6e6
		})
	}

	// The newest records use up their share of the sample, and the oldest still show that the topic has grown.
	s.line(0, "topic create grown --partitions 2 --config cleanup.policy=compact --config max.message.bytes=4000000")
	load("grown", 6000, "murmur2")
	s.line(0, "topic alter grown --partitions 3 --force")
	load("grown", 6000, "murmur2")
	kit.Eventually(t, kit.ClusterTimeout, "the write is refused", func() bool {
		_, stderr, code := s.CLI("user-7=new", "produce", "grown", "--key-separator", "=")
		return code == 1 && strings.Contains(stderr, "no known hash")
	})
}
