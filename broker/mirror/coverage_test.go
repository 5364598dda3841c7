package mirror

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

func TestAnArchiveCoversTheTopicsThatItHasLookedFor(t *testing.T) {
	require.False(t, Covers(nil)("a1"), "before the first listing")

	narrow := request.Mirror{Topics: "a.*", Exclude: "ax"}
	first := NextCoverage(nil, narrow, []string{"a1"})
	for topic, want := range map[string]bool{"a1": false, "a2": true, "ax": false, "b1": false} {
		require.Equal(t, want, Covers(first)(topic), topic)
	}

	second := NextCoverage(first, request.Mirror{}, []string{"a1", "a2", "ax", "b1"})
	require.Equal(t, []string{"a1", "ax", "b1"}, second.Waiting, "a new topic stays covered while its copy waits")
	require.True(t, Covers(second)("b2"))

	require.False(t, Covers(NextCoverage(second, narrow, nil))("b2"), "the archive no longer looks for it")
}
