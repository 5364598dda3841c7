package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/tiering/compaction"
)

// The report has its own constant, so that its readers need not link the compactor.
func TestReportKnowsTheActivityAfterAnError(t *testing.T) {
	require.EqualValues(t, compaction.WaitingAfterError, report.ActivityWaitingAfterError)
}
