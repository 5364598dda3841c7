package conformance

import (
	"strings"
	"testing"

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
