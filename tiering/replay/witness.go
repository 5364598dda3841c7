package replay

import (
	"bytes"
	"context"

	"strandline/broker/storage/recordbatch"
	"strandline/tiering/inventory"
	"strandline/tiering/journalobject"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// witness is a piece that has the offset of a partition's last uploaded record.
type witness struct {
	key string
	journalobject.Piece
}

// confirms reports whether the piece has the very batch with which a partition's segment objects end. Restored disks
// use leader epochs again, so only that shows that their uploads are of the piece's history (R1).
func (w witness) confirms(ctx context.Context, store objstore.Store, p *inventory.ScannedPartition) (bool, error) {
	if w.key == "" {
		return false, nil
	}
	data, err := objstore.ReadRange(ctx, store, w.key, w.Position, int64(w.Bytes))
	if err != nil {
		return false, err
	}
	segment := p.Last.Unpack()
	x, err := segmentobject.ReadIndex(ctx, store, segment.Key, segment.Object)
	if err != nil {
		return false, err
	}
	var lastHeader []byte // it has the batch's offsets and checksum
	for b, err := range x.Batches(ctx, store) {
		if err != nil {
			return false, err
		}
		lastHeader = append(lastHeader[:0], b[:recordbatch.HeaderBytes]...)
	}
	for b, rest, err := recordbatch.First(data); err == nil; b, rest, err = recordbatch.First(rest) {
		if b.NextOffset() == p.End {
			return bytes.Equal(b[:recordbatch.HeaderBytes], lastHeader), nil
		}
	}
	return false, nil
}
