package journalobject_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/journalobject"
	"strandline/tiering/journalobject/journaltest"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
	"strandline/tiering/objstore/mem"
)

var tp = cluster.TopicPartition{Topic: cluster.TopicID{1, 2, 3}, Partition: 7}

func newStore() manifest.Writer {
	return manifest.Writer{Store: mem.New(), Layout: manifest.Layout{Location: "loc"}}
}

func goldenPieces() []journaltest.Piece {
	marker := recordbatch.NewMarkerBatch(
		recordbatch.Options{BaseOffset: 12, LeaderEpoch: 5, Producer: &recordbatch.Producer{ID: 9}},
		1000, recordbatch.Marker{Type: recordbatch.ControlCommit})
	records := journaltest.Records(tp, -1, 3, 10, 12)
	records.InTransaction = true
	return []journaltest.Piece{records, journaltest.PieceOf(tp, 3, marker)}
}

func TestTheGoldenObjectKeepsItsBytesAndItsKey(t *testing.T) {
	golden, err := os.ReadFile("testdata/v1")
	require.NoError(t, err)
	want := goldenPieces()
	require.Equal(t, golden, journaltest.Encode(want...))

	w := newStore()
	name := journalobject.Name{
		Series: journalobject.Series{Generation: 2, Restores: 1},
		CutMs:  17e11,
		Broker: 4,
		Pieces: 2,
	}
	o := journaltest.PutBytes(t, w, name, golden)
	require.Equal(t, "journal/loc/00000000000000000002-0000000001/1700000000000-4-2.v1", o.Key)
	pieces, err := o.ReadPieces(t.Context(), w.Store)
	require.NoError(t, err)
	require.Equal(t, []journalobject.Piece{
		{Entry: want[0].Entry},
		{Entry: want[1].Entry, Position: int64(want[0].Bytes)},
	}, pieces)
	require.NoError(t, o.Verify(t.Context(), w.Store))
	require.Equal(t, journalobject.EntryBytes, binary.Size(journalobject.Entry{}))
}

func TestAListingHasOnlyTheKeysOfThisFormat(t *testing.T) {
	w := newStore()
	o := journaltest.Put(t, w, journalobject.Name{CutMs: 5, Broker: 1}, goldenPieces()...)
	const folder = "journal/loc/00000000000000000000-0000000000/"
	for _, key := range []string{
		o.Key + ".copy", folder + "0000000000005-1-2.v2", folder + "5-1-2.v1", folder + "-000000000005-1-2.v1",
		"journal/loc/notes.txt",
	} {
		_, err := w.Store.Put(t.Context(), key, objstore.NewBytesBody([]byte("x")), objstore.PutOptions{})
		require.NoError(t, err)
	}
	listed, err := journalobject.List(t.Context(), w.Store, w.Layout)
	require.NoError(t, err)
	require.Len(t, listed, 1)
	require.Equal(t, o.Name, listed[0].Name)
}

func TestEveryChangedOrMissingByteIsFound(t *testing.T) {
	w, name, intact := newStore(), journalobject.Name{Pieces: 2}, journaltest.Encode(goldenPieces()...)
	for i := range intact {
		changed := slices.Clone(intact)
		changed[i] ^= 0x10
		for _, data := range [][]byte{changed, intact[:i], intact[i+1:]} {
			require.ErrorIs(t, journaltest.PutBytes(t, w, name, data).Verify(t.Context(), w.Store), manifest.ErrCorrupt)
		}
	}
}

func TestImpossibleContentWithRightChecksumsIsDamage(t *testing.T) {
	batch := func(base cluster.Offset, epoch cluster.LeaderEpoch) recordbatch.Batch {
		return journaltest.Batch(recordbatch.Options{BaseOffset: base, LeaderEpoch: epoch}, 2)
	}
	control := func(codec recordbatch.Codec, key []byte) journaltest.Piece {
		b := recordbatch.NewBuilder(recordbatch.Options{Codec: codec, Control: true})
		b.Add(1, key, make([]byte, 6000))
		return journaltest.PieceOf(tp, -1, b.Build())
	}
	type piece = journaltest.Piece
	for text, change := range map[string]func(*piece){
		"the partition":       func(p *piece) { p.Partition.Partition = manifest.PartitionsMax },
		"the leader epoch":    func(p *piece) { p.Epoch = manifest.EpochMax },
		"the epoch before":    func(p *piece) { p.EpochBefore = 4 },
		"the base offset":     func(p *piece) { p.Base = -1 },
		"the end offset":      func(p *piece) { p.End = manifest.CounterMax },
		"the size":            func(p *piece) { p.Bytes = journalobject.PieceBytesMax + 1 },
		"bytes of batches":    func(p *piece) { p.Data = append(p.Data, 0) },
		"end at offset 12":    func(p *piece) { p.End = 13 },
		"begins at offset 10": func(p *piece) { p.Base = 11 },
		"begins at offset 11": func(p *piece) { *p = journaltest.PieceOf(tp, 3, batch(10, 3), batch(11, 3)) },
		"has leader epoch 4":  func(p *piece) { *p = journaltest.PieceOf(tp, 3, batch(10, 3), batch(12, 4)) },
		"is compressed":       func(p *piece) { *p = control(recordbatch.Gzip, make([]byte, 4)) },
		"control key":         func(p *piece) { *p = control(recordbatch.None, nil) },
		"computed": func(p *piece) {
			p.Data[len(p.Data)-1]++
			p.CRC32C = objstore.CRC32C(p.Data)
		},
	} {
		w, p := newStore(), goldenPieces()[0]
		change(&p)
		err := journaltest.Put(t, w, journalobject.Name{}, p).Verify(t.Context(), w.Store)
		assert.ErrorIs(t, err, manifest.ErrCorrupt, text)
		assert.ErrorContains(t, err, text)
	}
}

func TestTooManyPiecesAreRefusedUnread(t *testing.T) {
	o := journalobject.Object{
		Name: journalobject.Name{Pieces: journalobject.PiecesMax + 1},
		Info: objstore.Info{Bytes: 1 << 40},
	}
	_, err := o.ReadPieces(t.Context(), nil)
	require.ErrorIs(t, err, manifest.ErrCorrupt)
}

func TestReadEachPassesDamageOnAndStopsAtAnOutage(t *testing.T) {
	w := newStore()
	var objects []journalobject.Object
	for ms := range int64(40) {
		objects = append(objects, journaltest.Put(t, w, journalobject.Name{CutMs: ms}, goldenPieces()...))
	}
	require.NoError(t, w.Store.Delete(t.Context(), objects[3].Key))
	objects[20] = journaltest.PutBytes(t, w, objects[20].Name, make([]byte, 500))
	var next int64
	visit := func(o journalobject.Object, pieces []journalobject.Piece, damage error) error {
		assert.Equal(t, next, o.Name.CutMs)
		assert.Equal(t, next == 3 || next == 20, damage != nil, fmt.Sprint(next))
		assert.Equal(t, damage == nil, len(pieces) == 2)
		next++
		return nil
	}
	require.NoError(t, journalobject.ReadEach(t.Context(), w.Store, objects, visit))
	require.EqualValues(t, 40, next)

	down := faultstore.New(w.Store, 1)
	down.SetOutage(true)
	require.ErrorIs(t, journalobject.ReadEach(t.Context(), down, objects, visit), objstore.ErrUnavailable)
}

// FuzzObject puts right checksums around any entries and batches, as someone who can write to the bucket could.
func FuzzObject(f *testing.F) {
	golden := journaltest.Encode(goldenPieces()...)
	at := len(golden) - 2*journalobject.EntryBytes - 4
	f.Add(golden[:at], golden[at:len(golden)-4])
	f.Fuzz(func(t *testing.T, batches, encoded []byte) {
		entries := make([]journalobject.Entry, len(encoded)/journalobject.EntryBytes)
		_, err := binary.Decode(encoded, binary.BigEndian, entries)
		require.NoError(t, err)
		batches = slices.Clone(batches)
		for b, rest, err := recordbatch.First(batches); err == nil; b, rest, err = recordbatch.First(rest) {
			binary.BigEndian.PutUint32(b[17:], b.ComputeCRC())
		}
		rest := batches
		for i, e := range entries {
			n := min(int(e.Bytes), len(rest))
			entries[i].CRC32C, rest = objstore.CRC32C(rest[:n]), rest[n:]
		}
		w := newStore()
		name := journalobject.Name{Pieces: int32(len(entries))}
		o := journaltest.PutBytes(t, w, name, journalobject.AppendEntries(batches, entries))
		if err := o.Verify(t.Context(), w.Store); err != nil {
			require.True(t, errors.Is(err, manifest.ErrCorrupt), err)
			return
		}
		pieces, err := o.ReadPieces(t.Context(), w.Store)
		require.NoError(t, err)
		for i, p := range pieces {
			require.Equal(t, entries[i], p.Entry)
			first, _, err := recordbatch.First(batches[p.Position:])
			require.NoError(t, err)
			require.True(t, p.Base <= first.BaseOffset() && first.NextOffset() <= p.End)
		}
	})
}
