package tier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestAYoungTransactionIsNoProblem(t *testing.T) {
	for open, problems := range map[report.OpenTransaction]int{
		{AgeSeconds: 1, HeldRecords: 5}:  0,
		{AgeSeconds: 1, HeldSegments: 1}: 0,
		{AgeSeconds: 3600}:               1,
	} {
		var u topicUsage
		u.add(&report.TierPartition{OpenTransaction: &open})
		require.Equal(t, problems, u.Troubled, "%+v", open)
	}
}
