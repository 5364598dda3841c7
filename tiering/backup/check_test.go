package backup

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/mem"
)

// objectOf returns an object with a valid checksum whose content is text, repeated.
func objectOf(t *testing.T, text string, times int) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err := w.Write([]byte(text))
	require.NoError(t, err)
	require.NoError(t, w.Close())
	b := append([]byte(magic+"\x01"), bytes.Repeat(packed.Bytes(), times)...)
	return binary.BigEndian.AppendUint32(b, objstore.CRC32C(b))
}

const someTopic = `"id":"AQEBAQEBAQEBAQEBAQEBAQ","name":"t","partitions":1`

var (
	impossibleSnapshots = []string{
		`{"nextProducerId":9223372036854775807}`,
		`{"topics":[{}]}`,
		`{"topics":[{` + someTopic + `,"partitions":2147483647}]}`,
		`{"topics":[{` + someTopic + `,"partitions":-1}]}`,
		`{"topics":[{` + someTopic + `,"name":"../a"}]}`,
		`{"topics":[{` + someTopic + `,"replication":-1}]}`,
		`{"topics":[{` + someTopic + `,"leaderEpoch":2147483647}]}`,
		`{"deleted":{"AQEBAQEBAQEBAQEBAQEBAQ":{"replication":-1}}}`,
	}
	impossibleOffsets = []string{
		`{"groups":[{"id":"g","offsets":[{"partition":-1}]}]}`,
		`{"groups":[{"id":"` + strings.Repeat("g", 1<<15) + `","offsets":[{}]}]}`,
		`{"queues":[{"group":"g","partition":-1}]}`,
	}
)

func TestImpossibleContentIsDamage(t *testing.T) {
	_, err := Decode[Snapshot]("k", objectOf(t, `{"topics":[{`+someTopic+`}]}`, 1))
	require.NoError(t, err)
	for _, text := range impossibleSnapshots {
		_, err := Decode[Snapshot]("some/key", objectOf(t, text, 1))
		require.ErrorIs(t, err, manifest.ErrCorrupt, text)
		require.ErrorContains(t, err, "some/key")
	}
	for _, text := range impossibleOffsets {
		_, err := Decode[Offsets]("k", objectOf(t, text, 1))
		require.ErrorIs(t, err, manifest.ErrCorrupt, text)
	}
}

func TestExpansionIsBounded(t *testing.T) {
	store := mem.New()
	l := manifest.Layout{Store: store.Location(), Location: "here"}
	put := func(sequence uint64, data []byte) string {
		key := ObjectName{1, SnapshotSeries, 0, sequence}.Key(l)
		_, err := store.Put(t.Context(), key, objstore.NewBytesBody(data), objstore.PutOptions{})
		require.NoError(t, err)
		return key
	}
	huge := objectOf(t, strings.Repeat("{},", 1<<16), 1000)
	intact := put(1, objectOf(t, `{"clusterId":"c"}`, 1))
	second := put(2, huge)
	all, err := Read(t.Context(), store, l)
	require.NoError(t, err)
	require.Equal(t, intact, all[0].SnapshotKey)
	require.ErrorContains(t, all[0].Damaged[0].Err, second)
	require.ErrorContains(t, all[0].Damaged[0].Err, "expands to more than")

	for sequence := range uint64(3) {
		put(3+sequence, huge)
	}
	_, err = Read(t.Context(), store, l)
	require.ErrorIs(t, err, errBackupsTooLarge)
	require.ErrorContains(t, err, second)
}

// What decodes can be written and read again.
func FuzzDecode(f *testing.F) {
	for _, text := range append(impossibleSnapshots, `{"topics":[{`+someTopic+`}]}`,
		`{"groups":[{"id":"g","offsets":[{"offset":5}]}]}`, "null") {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		decodesAgain[Snapshot](t, objectOf(t, text, 1))
		decodesAgain[Offsets](t, objectOf(t, text, 1))
	})
}

func decodesAgain[T Snapshot | Offsets](t *testing.T, object []byte) {
	content, err := Decode[T]("k", object)
	if err != nil {
		require.ErrorIs(t, err, manifest.ErrCorrupt)
		return
	}
	object, err = Encode(content)
	require.NoError(t, err)
	_, err = Decode[T]("k", object)
	require.NoError(t, err)
}

func FuzzParseKey(f *testing.F) {
	l := manifest.Layout{Location: "here"}
	f.Add(ObjectName{1, SnapshotSeries, 2, 3}.Key(l))
	f.Add(ObjectName{1, 49, 2, 3}.Key(l))
	f.Add(Prefix(l) + "1/offsets--1-2-3")
	f.Fuzz(func(t *testing.T, key string) {
		if n, ok := ParseKey(l, key); ok {
			require.True(t, strings.HasPrefix(key, n.SeriesPrefix(l)))
		}
	})
}
