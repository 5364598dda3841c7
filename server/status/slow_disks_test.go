package status

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
)

func TestASlowDiskIsNamedUnlessItHangs(t *testing.T) {
	found := slowDiskFindings([]disk.SyncStats{
		{Dir: "/fast"},
		{Dir: "/slow", SlowMean: 400 * time.Millisecond},
		{Dir: "/hung", SlowMean: time.Minute},
	}, []string{"/hung"})
	require.Len(t, found, 1)
	require.Contains(t, found[0].Text, "the disk of /slow is slow: a sync takes 400 ms on average")
	for _, remedy := range []string{"may be at its limit", "cluster load", "quota", "throughput"} {
		require.Contains(t, found[0].Text, remedy)
	}
}
