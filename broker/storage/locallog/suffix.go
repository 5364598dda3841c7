package locallog

import (
	"errors"
	"fmt"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// suffixCopyChunkBytes is how much CopySuffix writes at a time.
const suffixCopyChunkBytes = 1 << 20

// CopySuffix starts a Rewrite that keeps only the first segment's batches at or after from, which must be a batch
// boundary. Installing the Rewrite removes the earlier records from the disk. CopySuffix returns ErrSourceChanged
// unless the segment is sealed and flushed and from lies strictly inside it.
func (l *Log) CopySuffix(from cluster.Offset) (*Rewrite, error) {
	old := l.segments.Load().list[:1]
	info := old[0].Info()
	if !info.Sealed || from <= info.Base || from >= info.Next || !l.segmentsDurable(old) {
		return nil, fmt.Errorf("%w: offset %d is not inside a first segment that is sealed and flushed",
			ErrSourceChanged, from)
	}
	out := PrefixRewrite{Rewrite: &Rewrite{log: l, first: from, next: info.Next, end: from, old: old}}
	err := old[0].Explain(out.copyFrom(old[0]))
	if errors.Is(err, segment.ErrRemoved) {
		err = ErrSourceChanged
	} else if segment.IsFileChanged(err) {
		err = l.rewriteError("copy a suffix", err)
	}
	if err != nil {
		return nil, errors.Join(err, out.Abort())
	}
	return out.Rewrite, nil
}

// copyFrom writes a segment's batches from the rewrite's first offset on.
func (p *PrefixRewrite) copyFrom(s *segment.Segment) (err error) {
	if p.producers, err = p.log.producersAt(p.first, p.old); err != nil {
		return err
	}
	p.snapshot = p.producers.Snapshot()
	if err := p.createSegment(p.first); err != nil {
		return err
	}
	first, found, err := s.FindBatch(p.first)
	if err != nil || !found {
		return err
	}
	handle, err := s.Acquire()
	if err != nil {
		return err
	}
	defer handle.Release()
	var batches []byte
	for b, err := range segment.Batches(handle.File(), s.Bytes(), first.Position, s.Base(), s.LogName()) {
		if err != nil {
			return err
		}
		if batches = append(batches, b.Batch...); len(batches) >= suffixCopyChunkBytes {
			if err := p.Append(batches); err != nil {
				return err
			}
			batches = batches[:0]
		}
	}
	return p.Append(batches)
}
