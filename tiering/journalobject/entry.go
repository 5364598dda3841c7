package journalobject

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

const (
	// EntryBytes is the size of an encoded Entry.
	EntryBytes    = 53
	checksumBytes = 4

	// PiecesMax bounds the pieces of an object, and PieceBytesMax the size of each.
	PiecesMax     = 1 << 16
	PieceBytesMax = 256 << 20
)

// Entry describes a piece: consecutive committed batches of one partition and one leader epoch. Its fields are encoded
// in their order.
type Entry struct {
	Partition cluster.TopicPartition
	// EpochBefore is that of the record before Base, or NoLeaderEpoch if the log no longer has that record.
	Epoch, EpochBefore cluster.LeaderEpoch
	// The last batch ends at End. Compaction may have left gaps before it.
	Base, End     cluster.Offset
	Bytes, CRC32C uint32
	// InTransaction says that a transaction from before End was still open when the round read the log.
	InTransaction bool
}

// Piece is an entry with the position of its batches in the object.
type Piece struct {
	Entry
	Position int64
}

// AppendEntries completes an object. batches has the bytes of each entry's piece, in order.
func AppendEntries(batches []byte, entries []Entry) []byte {
	out, _ := binary.Append(batches, binary.BigEndian, entries) // it fails only for a type without a fixed size
	return binary.BigEndian.AppendUint32(out, objstore.CRC32C(out[len(batches):]))
}

// parseEntries decodes an object's end, which follows batchBytes of batches.
func parseEntries(data []byte, batchBytes int64) ([]Piece, error) {
	end := len(data) - checksumBytes
	if end < 0 || objstore.CRC32C(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		return nil, errors.New("the checksum of the entries does not match")
	}
	entries := make([]Entry, end/EntryBytes)
	if _, err := binary.Decode(data, binary.BigEndian, entries); err != nil {
		return nil, err
	}
	pieces := make([]Piece, len(entries))
	var position int64
	for i, e := range entries {
		if err := e.checkRanges(); err != nil {
			return nil, fmt.Errorf("entry %d: %w", i, err)
		}
		pieces[i] = Piece{e, position}
		position += int64(e.Bytes)
	}
	if position != batchBytes {
		return nil, fmt.Errorf("the entries describe %d bytes of batches, and the object has %d", position, batchBytes)
	}
	return pieces, nil
}

// checkRanges leaves room for the epoch and the offsets of the markers that a recovery adds.
func (e Entry) checkRanges() error {
	return cmp.Or(
		manifest.CheckRange("the partition", e.Partition.Partition, 0, manifest.PartitionsMax-1),
		manifest.CheckRange("the leader epoch", e.Epoch, 0, manifest.EpochMax-1),
		manifest.CheckRange("the epoch before", e.EpochBefore, cluster.NoLeaderEpoch, e.Epoch),
		manifest.CheckRange("the base offset", e.Base, 0, manifest.CounterMax/2),
		manifest.CheckRange("the end offset", e.End, e.Base+1, manifest.CounterMax/2),
		manifest.CheckRange("the size", int64(e.Bytes), recordbatch.HeaderBytes, PieceBytesMax),
	)
}

// Check returns an error unless data is the entry's piece, and could be a part of a log. key is for the error.
func (p Piece) Check(key string, data []byte) error {
	if err := p.checkBatches(data); err != nil {
		reason := fmt.Sprintf("offsets %d to %d: %v", p.Base, p.End-1, err)
		return &manifest.CorruptError{Key: key, Position: int(p.Position), Reason: reason}
	}
	return nil
}

func (e Entry) checkBatches(data []byte) error {
	if objstore.CRC32C(data) != e.CRC32C {
		return errors.New("the checksum does not match")
	}
	next := e.Base
	for len(data) > 0 {
		b, rest, err := recordbatch.First(data)
		if err != nil {
			return err
		}
		if err := e.checkBatch(b, next); err != nil {
			return err
		}
		next, data = b.NextOffset(), rest
	}
	if next != e.End {
		return fmt.Errorf("the batches end at offset %d", next)
	}
	return nil
}

func (e Entry) checkBatch(b recordbatch.Batch, lowest cluster.Offset) error {
	if err := b.Verify(); err != nil {
		return err
	}
	switch {
	case b.BaseOffset() < lowest || b.BaseOffset() >= e.End:
		return fmt.Errorf("a batch begins at offset %d", b.BaseOffset())
	case b.PartitionLeaderEpoch() != e.Epoch:
		return fmt.Errorf("a batch has leader epoch %d, and not %d", b.PartitionLeaderEpoch(), e.Epoch)
	case b.IsControl() && b.Compression() != recordbatch.None: // no broker writes that, and reading it would expand it
		return errors.New("a marker is compressed")
	}
	_, _, err := b.Marker()
	return err
}
