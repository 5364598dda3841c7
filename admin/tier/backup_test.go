package tier

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/output"
	"strandline/admin/report"
)

func TestTheLossNamesAnOpenTransaction(t *testing.T) {
	b := &report.Backup{Unsaved: report.Unsaved{UnsavedRecords: 600}}
	require.NotContains(t, DataAtRiskText(b, nil, output.Pluralize), "transaction")
	b.Held = &report.HeldRecords{Records: 501, Topic: "payments", Partition: 2, ProducerID: 7}
	require.Regexp(t, "^600 records.*; 501 records cannot .* transaction of producer id 7 in payments-2 ends$",
		DataAtRiskText(b, nil, output.Pluralize))
	b.Held.OtherPartitions = 3
	require.Contains(t, DataAtRiskText(b, nil, output.Pluralize), "3 other partitions")
}
