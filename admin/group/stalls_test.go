package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/output"
)

func TestOnlyAGroupThatHasNotPassedATransactionWaitsForIt(t *testing.T) {
	o := lagging("t", 100).Offsets[0]
	require.True(t, o.mayBeStalled())
	require.Equal(t, &OpenTransaction{StartOffset: 900, HeldRecords: 100}, o.transactionAt(900))
	require.NotNil(t, o.transactionAt(901), "a marker may lie between")
	require.Nil(t, o.transactionAt(899), "the group reads uncommitted records")
	require.Nil(t, o.transactionAt(1000), "no transaction is open")

	o.Unread.AgeMs = output.IntOf(stallAgeMin.Milliseconds() - 1)
	require.False(t, o.mayBeStalled())
	require.False(t, lagging("t", 0).Offsets[0].mayBeStalled())
	require.True(t, (&Offset{LogEnd: output.IntOf(5)}).mayBeStalled(), "a group may stall before its first commit")
}

func TestATransactionIsNamedAsFarAsItIsKnown(t *testing.T) {
	g := lagging("t", 100)
	o := &g.Offsets[0]
	o.OpenTransaction = o.transactionAt(900)
	require.Equal(t, []string{"t-0: an open transaction (start offset 900) holds back 100 records from read_committed " +
		"consumers; see `strandline txn list` and `strandline txn find-hanging`"}, g.StallLines())

	now := time.UnixMilli(100_000)
	described := kadm.DescribedTransactions{
		"app":   {ProducerID: 0, StartTimestamp: 70_000, Topics: kadm.TopicsSet{"t": {1: {}}}},
		"other": {ProducerID: 8, StartTimestamp: 1, Topics: kadm.TopicsSet{"t": {0: {}}}},
	}
	o.addCoordinatorsView(described, now)
	require.Empty(t, o.OpenTransaction.TransactionalID, "an unknown producer is not producer 0")
	o.OpenTransaction.ProducerID = output.IntOf(0)
	o.addCoordinatorsView(described, now)
	require.Contains(t, g.StallLines()[0], "(transactional id app, producer id 0, start offset 900)", "it hangs")
	described["app"].Topics["t"][0] = struct{}{}
	o.addCoordinatorsView(described, now)
	require.Regexp(t, `start offset 900, 30 s\w* old\).* --producer-id 0`, g.StallLines()[0])
}

func TestManyStalledPartitionsTakeFewLines(t *testing.T) {
	g := lagging("t", 1, 1, 1, 1, 1, 0)
	for i := range g.Offsets {
		g.Offsets[i].OpenTransaction = g.Offsets[i].transactionAt(999)
	}
	require.Equal(t, []string{"and in 2 more partitions"}, g.StallLines()[shownStalls:])
}
