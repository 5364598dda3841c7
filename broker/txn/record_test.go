package txn

import (
	"encoding/hex"
	"testing"

	"github.com/stretchr/testify/require"
)

var sample = Metadata{
	Producer:   Producer{7, 3},
	LastEpoch:  -1,
	PreviousID: 5,
	NextID:     9,
	State:      PrepareCommit,
	Partitions: []Partition{{"a", 0}, {"a", 2}, {"b", 1}},
	Version:    Version2,
	TimeoutMs:  60000,
	StartMs:    1000,
	UpdateMs:   2000,
}

// Apache Kafka 4.4's TransactionLogKey and TransactionLogValue wrote these.
const (
	kafkaKey    = "000000066f7264657273"
	kafkaValue0 = "0000000000000000000700030000ea600200000002000161000000020000000000000002000162000000010000000100000000000007d000000000000003e8"
	kafkaValue1 = "0001000000000000000700030000ea600203026103000000000000000200026202000000010000000000000007d000000000000003e803000800000000000000050108000000000000000902020002"
)

func unhex(t testing.TB, text string) []byte {
	b, err := hex.DecodeString(text)
	require.NoError(t, err)
	return b
}

func TestRecordsAreKafkas(t *testing.T) {
	require.Equal(t, unhex(t, kafkaKey), Key("orders"))
	require.Equal(t, unhex(t, kafkaValue1), sample.Value())
	old := sample
	old.PreviousID, old.NextID, old.Version = -1, -1, 0
	for text, want := range map[string]Metadata{kafkaValue0: old, kafkaValue1: sample} {
		value := unhex(t, text)
		got, err := ParseValue(value)
		require.NoError(t, err)
		require.Equal(t, want, got)
		for n := range value {
			_, err := ParseValue(value[:n])
			require.ErrorIs(t, err, ErrMalformedRecord, "cut to %d bytes", n)
		}
		value[1] = 2
		_, err = ParseValue(value)
		require.ErrorIs(t, err, ErrMalformedRecord, "a newer version")
	}
}

func FuzzRecords(f *testing.F) {
	idle := Metadata{LastEpoch: -1, PreviousID: -1, NextID: -1}.Value()
	f.Add(append(idle[:len(idle)-1], 0xff, 0xff, 0xff, 0xff, 0x0f)) // four billion tags
	f.Add(Metadata{LastEpoch: 4}.Value())
	for _, text := range []string{kafkaKey, kafkaValue0, kafkaValue1} {
		f.Add(unhex(f, text))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if id, ok := ParseKey(data); ok {
			require.Equal(t, data, Key(id))
		}
		m, err := ParseValue(data)
		if err != nil {
			require.ErrorIs(t, err, ErrMalformedRecord)
			return
		}
		again, err := ParseValue(m.Value())
		require.NoError(t, err)
		require.Equal(t, m, again)
		require.False(t, m.Fence(TransitionEnv{}).Next.Complete(TransitionEnv{}).Next.State.IsOpen(),
			"every stored transaction can end")
	})
}
