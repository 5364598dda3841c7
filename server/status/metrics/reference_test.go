package metrics

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachMetricIsDescribedOnce(t *testing.T) {
	described, err := describeMetrics()
	require.NoError(t, err)
	require.NotEmpty(t, described)
	known := map[string]bool{}
	for _, d := range described {
		require.Regexp(t, `^strandline_[a-z][a-z0-9_]*[a-z0-9]$`, d.name)
		require.NotEmpty(t, d.help, d.name)
		require.False(t, known[d.name], "%s is described twice, with other labels or words", d.name)
		known[d.name] = true
	}
}
