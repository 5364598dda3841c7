package metrics

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/server/status"
)

func TestOneUnknownAgeLeavesTheTopicOut(t *testing.T) {
	positions := []status.Position{{Offset: 1}, {Offset: 2}, {Offset: 3}}
	ages := map[status.Position]time.Duration{positions[0]: time.Hour, positions[1]: 0}
	oldest, known := oldestAge(positions[:2], ages)
	require.True(t, known)
	require.Equal(t, time.Hour, oldest)
	_, known = oldestAge(positions, ages)
	require.False(t, known)
}
