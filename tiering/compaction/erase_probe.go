package compaction

import (
	"context"
	"io"

	"strandline/broker/storage/recordbatch"
	"strandline/tiering/segmentobject"
)

// eraseProbe tells whether an object would lose a record, from only the chunks that have the offsets in question.
type eraseProbe struct {
	index *segmentobject.Index
	view  segmentobject.PlainView
	// chunks are the last ones that were read, and position is where they begin.
	chunks   []byte
	position int64
}

func (p *eraseProbe) findsRecord(ctx context.Context, f *eraseFilter) (bool, error) {
	var last segmentobject.Range
	for o, more := f.nextSuspect(p.index.Footer().Base); more; o, more = f.nextSuspect(o + 1) {
		r, inside := p.index.Find(o)
		if !inside || r == last {
			continue
		}
		last = r
		batches, err := p.read(ctx, r)
		for err == nil && len(batches) > 0 {
			b := recordbatch.Batch(batches)
			if len(b) < recordbatch.HeaderBytes || b.Bytes() < recordbatch.HeaderBytes || int(b.Bytes()) > len(b) {
				return true, nil // reading the whole object names the damage
			}
			var changes bool
			if changes, err = f.changes(b[:b.Bytes()]); changes {
				return true, nil
			}
			batches = batches[b.Bytes():]
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}

// read returns a range of the batches, after it has verified the chunks that hold it.
func (p *eraseProbe) read(ctx context.Context, r segmentobject.Range) ([]byte, error) {
	if r.Start < p.position || r.End > p.position+int64(len(p.chunks)) {
		f := p.index.Footer()
		p.position = r.Start / f.ChunkBytes * f.ChunkBytes
		end := min((r.End+f.ChunkBytes-1)/f.ChunkBytes*f.ChunkBytes, f.SegmentBytes)
		body, err := p.view.Open(ctx, p.position, end-p.position)
		if err != nil {
			return nil, err
		}
		defer func() { _ = body.Close() }()
		p.chunks = make([]byte, end-p.position)
		if _, err := io.ReadFull(body, p.chunks); err != nil {
			return nil, err
		}
		if err := p.index.VerifyChunks(p.position, p.chunks); err != nil {
			return nil, err
		}
	}
	return p.chunks[r.Start-p.position : r.End-p.position], nil
}
