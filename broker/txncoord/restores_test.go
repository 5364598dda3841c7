package txncoord

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/txn"
	"strandline/metadata/image"
)

// After a restore of disks or a forced quorum, partitions may have seen later epochs of a producer id than its
// coordinator knows. They would drop the batches of such an epoch as duplicates, and the commit would still succeed.
func TestProducerIDsFromBeforeARestoreAreReplaced(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		start := func(id string) txn.Producer {
			p, err := k.Init(t.Context(), id, txn.NoProducer, 60000)
			require.NoError(t, err)
			return p
		}
		idle := start("idle")
		running := k.begin("running")
		first := running.ID + 1
		k.apply(image.FirstProducerIDRecords(first)...)

		replaced := start("idle")
		require.Less(t, idle.ID, first)
		require.Equal(t, txn.Producer{ID: first}, replaced, "a new instance gets a new id")
		require.Equal(t, txn.Producer{ID: first + 1}, k.commit("running", running), "so does the next transaction")
		require.Equal(t, txn.Producer{ID: first, Epoch: 1}, start("idle"), "the first id since the restore stays")
	})
}
