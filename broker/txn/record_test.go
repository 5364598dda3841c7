package txn

import (
	"bytes"
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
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

func TestImpossibleRecordsAreRefused(t *testing.T) {
	for name, change := range map[string]func(*Metadata){
		"negative state": func(m *Metadata) { m.State = -1 },
		"unknown state":  func(m *Metadata) { m.State = CompleteAbort + 1 },
		"no id":          func(m *Metadata) { m.Producer.ID = -1 },
		"no epoch":       func(m *Metadata) { m.Producer.Epoch = -1 },
	} {
		m := sample
		change(&m)
		_, err := ParseValue(m.Value())
		require.ErrorIs(t, err, ErrMalformedRecord, name)
	}
}

// Has searches the partitions, and Kafka stores them in any order.
func TestPartitionsAreSortedWhenRead(t *testing.T) {
	m := sample
	m.Partitions = []Partition{{"b", 1}, {"a", 2}, {"a", 0}}
	got, err := ParseValue(m.Value())
	require.NoError(t, err)
	require.Equal(t, sample, got)
}

func TestOnlyOurTagHoldsTheLastEpoch(t *testing.T) {
	for tag, field := range map[uint32][]byte{lastEpochTag + 1: {0, 2}, lastEpochTag: {2}} {
		v := kmsg.NewTxnMetadataValue()
		require.NoError(t, v.ReadFrom(sample.Value()))
		v.UnknownTags.Set(tag, field)
		got, err := ParseValue(v.AppendTo(nil))
		require.NoError(t, err)
		require.Equal(t, sample, got)
	}
}

func TestOnlyATransactionsKeyNamesAnID(t *testing.T) {
	key := unhex(t, kafkaKey)
	id, ok := ParseKey(key)
	require.True(t, ok)
	require.Equal(t, "orders", id)
	for _, other := range [][]byte{key[:4], append(key, 0), append([]byte{0, 1}, key[2:]...)} {
		_, ok := ParseKey(other)
		require.False(t, ok, "%x", other)
	}
}

func TestAnIDMustFitItsKey(t *testing.T) {
	require.NoError(t, CheckID(strings.Repeat("x", math.MaxInt16)))
	require.ErrorIs(t, CheckID(strings.Repeat("x", math.MaxInt16+1)), ErrInvalidRequest)
	require.ErrorIs(t, CheckID(""), ErrInvalidRequest)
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

func TestATopicThatNoRecordCanHoldNeverDeletesTheTransaction(t *testing.T) {
	long := strings.Repeat("b", math.MaxInt16+1)
	stored := bytes.Replace(sample.Value(), []byte("\x02b"), kbin.AppendCompactBytes(nil, []byte(long)), 1)
	m, err := ParseValue(stored)
	require.NoError(t, err)
	want := sample
	want.Partitions = sample.Partitions[:2]
	require.Equal(t, want, m)
	require.NotEmpty(t, m.Value())

	m.State = Ongoing
	require.ErrorIs(t, m.Add(TransitionEnv{}, m.Producer, Version2, []Partition{{long, 0}}).Err, ErrInvalidRequest)
}
