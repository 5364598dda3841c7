package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
)

func TestAWaitForAnUploadSaysUntilWhen(t *testing.T) {
	sizes := report.TopicSizes{AwaitsUploadsUntilMs: map[string]int64{"id": 60_000}}
	require.Contains(t, uploadWaitText(sizes, "id"), "until 1970-01-01T00:01:00Z")
	require.Empty(t, uploadWaitText(sizes, "other"))
}
