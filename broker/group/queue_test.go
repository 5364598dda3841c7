package group

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

var someQueue = Queue{
	Start:       10,
	StateEpoch:  7,
	LeaderEpoch: 3,
	SavedEpoch:  2,
	Sequence:    5,
	Retries:     4,
	DeadLetters: 1,
	Expired:     6,
	Dropped:     9,
	Runs:        []Run{{10, 11, RunAvailable, 2}, {12, 19, RunDone, 1}, {30, 30, RunRejected, 1}, {31, 40, RunDone, 0}},
}

func TestAQueueKeepsItsStoredForm(t *testing.T) {
	const golden = "0000" + "140e06040a08020c1208" + "00020004" + "000e0202" + "14000402" + "00120200"
	require.Equal(t, golden, hex.EncodeToString(someQueue.Append(nil)))
	value := someQueue.Append(nil)
	q, err := ParseQueue(value)
	require.NoError(t, err)
	require.Equal(t, someQueue, q)
	for n := range value {
		_, err := ParseQueue(value[:n])
		require.ErrorIs(t, err, ErrMalformedRecord, "cut at %d", n)
	}
	_, err = ParseQueue(append([]byte{0, 1}, value[2:]...))
	require.ErrorIs(t, err, ErrUnknownRecord)

	k := QueueKey{Group: "g", Topic: cluster.TopicID{1}, Partition: 2}
	key := k.RecordKey().Append(nil)
	require.Equal(t, "03e8"+"000167"+"001001000000000000000000000000000000"+"00000002", hex.EncodeToString(key))
	parsed, err := ParseQueueKey(key)
	require.NoError(t, err)
	require.Equal(t, k, parsed)
	require.Equal(t, ViewPrefix(QueueKind, "g"), viewKey(t, key)[:4])
}

func TestLagLeavesOutWhatIsDone(t *testing.T) {
	for end, lag := range map[cluster.Offset]int64{5: 0, 10: 0, 12: 2, 15: 2, 35: 13, 50: 22} {
		require.Equal(t, lag, someQueue.Lag(end), "end %d", end)
		require.NoError(t, someQueue.Truncate(end).Check())
	}
}

func FuzzQueue(f *testing.F) {
	f.Add(someQueue.Append(nil))
	f.Add(Queue{Start: cluster.NoOffset}.Append(nil))
	f.Fuzz(func(t *testing.T, value []byte) {
		q, err := ParseQueue(value)
		if err != nil {
			return
		}
		again, err := ParseQueue(q.Append(nil))
		require.NoError(t, err)
		require.Equal(t, q, again)
	})
}
