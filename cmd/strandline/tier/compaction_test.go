package tier

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestTierCompactionTable(t *testing.T) {
	var out strings.Builder
	printTierCompaction(&out, []report.TierPartition{{Topic: "plain"}})
	require.Empty(t, out.String())

	failure := &report.CompactionFailure{During: "indexing", Object: "a/b.seg", Error: "a/b.seg: not\nfound", Count: 2}
	printTierCompaction(&out, []report.TierPartition{
		{Topic: "plain"},
		{
			Topic: "table", Reads: report.Reads{WholeLog: true}, TierCompaction: &report.TierCompaction{
				LiveBytes:   2048,
				DeadBytes:   1024,
				Detail:      "waits",
				WaitSeconds: new(89.5),
			},
		},
		{
			Topic: "table", Partition: 1, Reads: report.Reads{NeedsStore: true}, TierCompaction: &report.TierCompaction{
				UnindexedBytes: 10,
				Detail:         "retries",
				Failure:        failure,
				OverdueSeconds: 0.2,
			},
		},
	})
	require.Equal(t, `
topic	partition	live	dead	not indexed	reads	compaction
table	0	2.0 KiB	1.0 KiB	0 B	whole log	waits (1 min 30 s left)
table	1	0 B	0 B	10 B	need the store	retries

topic table partition 1: indexing failed 2 times and is tried again: a/b.seg: not found
topic table partition 1: erasure is overdue by 1 s: old values may outlive max.compaction.lag.ms
`, out.String())
}
