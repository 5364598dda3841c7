package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

func rowWithTransaction(topic string, start cluster.Offset, ageSeconds float64) report.TierPartition {
	return report.TierPartition{
		Topic:           topic,
		RemoteEndOffset: 100,
		LogEndOffset:    600,
		OpenTransaction: &report.OpenTransaction{
			ProducerID:  cluster.ProducerID(start),
			StartOffset: start,
			AgeSeconds:  ageSeconds,
		},
	}
}

func TestTheOldestTransactionThatHoldsRecordsIsNamed(t *testing.T) {
	plain := report.TierPartition{Topic: "plain", LogEndOffset: 9}
	trimmed := rowWithTransaction("trimmed", 200, 99)
	trimmed.LogStartOffset = 600
	require.Nil(t, heldRecords([]report.TierPartition{plain, trimmed}))

	rows := []report.TierPartition{plain, rowWithTransaction("young", 590, 1), rowWithTransaction("old", 50, 7), trimmed}
	require.Equal(t, &report.HeldRecords{Records: 510, Topic: "old", ProducerID: 50, OtherPartitions: 1},
		heldRecords(rows))
}
