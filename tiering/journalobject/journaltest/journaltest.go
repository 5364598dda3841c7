// Package journaltest writes objects of the journal, for tests of their readers.
package journaltest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/journalobject"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// Piece is an entry with its batches.
type Piece struct {
	journalobject.Entry
	Data []byte
}

// Batch returns a batch of records whose values name their offset and epoch, as in "7@2".
func Batch(o recordbatch.Options, records int) recordbatch.Batch {
	b := recordbatch.NewBuilder(o)
	for i := range cluster.Offset(records) {
		b.Add(1000, nil, fmt.Appendf(nil, "%d@%d", o.BaseOffset+i, o.LeaderEpoch))
	}
	return b.Build()
}

// PieceOf describes batches of one epoch, which follow a record of the epoch before.
func PieceOf(tp cluster.TopicPartition, before cluster.LeaderEpoch, batches ...recordbatch.Batch) Piece {
	data := slices.Concat(batches...)
	return Piece{journalobject.Entry{
		Partition:   tp,
		Epoch:       batches[0].PartitionLeaderEpoch(),
		EpochBefore: before,
		Base:        batches[0].BaseOffset(),
		End:         batches[len(batches)-1].NextOffset(),
		Bytes:       uint32(len(data)),
		CRC32C:      objstore.CRC32C(data),
	}, data}
}

// Records returns a piece with one batch for each offset from base to end.
func Records(tp cluster.TopicPartition, before, epoch cluster.LeaderEpoch, base, end cluster.Offset) Piece {
	var batches []recordbatch.Batch
	for offset := base; offset < end; offset++ {
		batches = append(batches, Batch(recordbatch.Options{BaseOffset: offset, LeaderEpoch: epoch}, 1))
	}
	return PieceOf(tp, before, batches...)
}

// Encode returns the object of some pieces.
func Encode(pieces ...Piece) (data []byte) {
	var entries []journalobject.Entry
	for _, p := range pieces {
		data, entries = append(data, p.Data...), append(entries, p.Entry)
	}
	return journalobject.AppendEntries(data, entries)
}

// Put stores the object of some pieces. It fills in name.Pieces.
func Put(t testing.TB, w manifest.Writer, name journalobject.Name, pieces ...Piece) journalobject.Object {
	name.Pieces = int32(len(pieces))
	return PutBytes(t, w, name, Encode(pieces...))
}

// PutBytes stores any bytes under a name.
func PutBytes(t testing.TB, w manifest.Writer, name journalobject.Name, data []byte) journalobject.Object {
	key := name.Key(w.Layout)
	_, err := w.Store.Put(t.Context(), key, objstore.NewBytesBody(data), objstore.PutOptions{})
	require.NoError(t, err)
	return journalobject.Object{Name: name, Info: objstore.Info{Key: key, Bytes: int64(len(data))}}
}
