package replay

import (
	"bytes"
	"context"
	"io"
	"time"

	"strandline/internal/disk"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// upload makes a segment object of a downloaded chain. It ends before the first damaged piece, and returns why.
func (r Rebuilder) upload(ctx context.Context, c pieceChain, file disk.File) (damage, _ error) {
	b, err := r.builderFor(ctx, c.Tail)
	if err != nil {
		return nil, err
	}
	damage, err = r.addPieces(b, c, file)
	if err != nil {
		return nil, err
	}
	c.reach(b.source.End)
	if b.source.Bytes == 0 || (damage != nil && !r.AcceptLoss) {
		return damage, nil
	}
	batches := io.NewSectionReader(file, c.pieces[0].place, b.source.Bytes)
	source, markers := b.finish()
	source.Batches = withMarkers{batches, markers, r.OnProgress}
	return damage, r.put(ctx, source, c.Partition)
}

func (r Rebuilder) builderFor(ctx context.Context, t *Tail) (_ *builder, err error) {
	p := t.Partition
	var last *segmentobject.Index
	if p.Last != nil {
		segment := p.Last.Unpack()
		if last, err = segmentobject.ReadIndex(ctx, r.Store, segment.Key, segment.Object); err != nil {
			return nil, err
		}
	}
	return newBuilder(segmentobject.Source{
		TopicName:   t.Topic,
		Topic:       p.TP.Topic,
		Partition:   p.TP.Partition,
		Base:        t.from.offset,
		LeaderEpoch: max(p.Epoch, latestOf(t.spans).epoch) + 1, // R3
		Created:     time.UnixMilli(t.Newest.CutMs),            // not the present (R4)
		KeyIndex:    last != nil && last.Summary().HasKeyIndex(),
	}, last), nil
}

// addPieces feeds a chain to b. In the file, it closes the gaps of the batches that b has left out.
func (r Rebuilder) addPieces(b *builder, c pieceChain, file disk.File) (damage, _ error) {
	data := make([]byte, c.largestPiece)
	for _, p := range c.pieces {
		r.OnProgress()
		data = data[:p.Bytes]
		if _, err := file.ReadAt(data, p.place); err != nil {
			return nil, err
		}
		if damage = p.Check(p.object.Key, data); damage != nil {
			return damage, nil
		}
		if !b.fits(data, p.end) {
			const reason = "its batches have other bounds than those beside them"
			return &manifest.CorruptError{Key: p.object.Key, Position: int(p.Position), Reason: reason}, nil
		}
		place := c.pieces[0].place + b.source.Bytes
		from, to := b.addPiece(data, p.end)
		if place == p.place+int64(from) {
			continue
		}
		if _, err := file.WriteAt(data[from:to], place); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// put uploads an object, and adds it to its partition as a scan would find it.
func (r Rebuilder) put(ctx context.Context, source segmentobject.Source, p *inventory.ScannedPartition) error {
	object, err := segmentobject.Build(ctx, source)
	if err != nil {
		return err
	}
	options := object.PutOptions()
	options.IfAbsent = false        // an object under this key is the same (R4), or has been damaged
	options.ConfiguredClass = false // compaction may soon replace it
	key := r.Layout.SegmentKey(p.TP, source.Base, source.Segment)
	if _, err := r.Store.Put(ctx, key, object, options); err != nil {
		return err
	}
	x, err := segmentobject.ReadIndex(ctx, r.Store, key, object.Summary())
	if err != nil {
		return err
	}
	p.Append(r.Layout, key, x)
	return nil
}

// withMarkers reads the batches of the pieces, and then the markers. A large object takes long, so each read counts as
// progress.
type withMarkers struct {
	batches    *io.SectionReader
	markers    []byte
	onProgress func()
}

func (w withMarkers) ReadAt(p []byte, off int64) (int, error) {
	w.onProgress()
	fromFile := p[:max(0, min(int64(len(p)), w.batches.Size()-off))]
	n, err := w.batches.ReadAt(fromFile, off)
	if n < len(fromFile) {
		return n, err
	}
	if n == len(p) {
		return n, nil
	}
	more, err := bytes.NewReader(w.markers).ReadAt(p[n:], off+int64(n)-w.batches.Size())
	return n + more, err
}
