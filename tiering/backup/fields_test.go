package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/fieldtest"
)

func TestASnapshotKeepsEveryField(t *testing.T) {
	want := fieldtest.Full(Snapshot{})
	const replication = 3 // an int is filled beyond the largest replication factor
	for i := range want.Topics {
		want.Topics[i].Replication = replication
	}
	for id, deleted := range want.Deleted {
		deleted.Replication = replication
		want.Deleted[id] = deleted
	}
	requireRoundTrip(t, &want)
}

func TestOffsetsKeepEveryField(t *testing.T) {
	want := fieldtest.Full(Offsets{})
	requireRoundTrip(t, &want)
}

func requireRoundTrip[T Snapshot | Offsets](t *testing.T, want *T) {
	t.Helper()
	object, err := Encode(want)
	require.NoError(t, err)
	got, err := Decode[T]("key", object)
	require.NoError(t, err)
	require.Equal(t, want, got, fieldtest.Guide)
}

func TestASavedQueueKeepsEveryFieldThatOutlivesItsCluster(t *testing.T) {
	want := fieldtest.Full(group.StoredQueue{})
	got := shareQueueFromStored(want).Stored()
	want.StateEpoch = 0
	want.LeaderEpoch = 0
	want.SavedEpoch = 0
	want.Sequence = 0
	require.Equal(t, want, got, fieldtest.Guide)
}
