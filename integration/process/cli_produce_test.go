package process

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
		require.ElementsMatch(t, lines(good.String()), lines(s.does("", "consume", topic, "--exit-at-end", "--key-separator", "=")))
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
	require.Contains(t, stdout, `"full":["log directory `)
	kit.Eventually(t, time.Minute, "produce names the cause", func() bool {
		_, stderr, code := s.CLI("x\n", "produce", "t", "--timeout", "300ms")
		return code == 1 && strings.Contains(stderr, "is full, writes are refused")
	})
}
