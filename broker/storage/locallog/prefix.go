package locallog

import (
	"fmt"
	"slices"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// PrefixRewrite adds segments before the first local one. It is a Rewrite that replaces no
// segment, and is installed or aborted like any other.
type PrefixRewrite struct {
	*Rewrite
	producers *producerstate.Manager // for the transaction indexes
}

// BeginPrefix starts writing segments for [first, next), to be added before the first local segment. It returns
// ErrSourceChanged if that segment does not start at next.
func (l *Log) BeginPrefix(first, next cluster.Offset) (*PrefixRewrite, error) {
	if err := l.checkUsable(); err != nil {
		return nil, err
	}
	rw := &Rewrite{log: l, first: first, next: next, end: first, head: l.segments.Load().first()}
	if rw.head.Base() != next || first >= next {
		return nil, fmt.Errorf("%w: no segments are missing from %d to %d", ErrSourceChanged, first, next)
	}
	if err := rw.createSegment(first); err != nil {
		return nil, err
	}
	producers := producerstate.New(l.config.Producers)
	return &PrefixRewrite{rw, producers}, nil
}

// Append writes whole batches, in order, and indexes the transactions that they abort.
func (p *PrefixRewrite) Append(batches []byte) error {
	if err := p.Rewrite.Append(batches); err != nil {
		return err
	}
	now := p.log.now()
	for rest := batches; len(rest) > 0; {
		var b recordbatch.Batch
		b, rest, _ = recordbatch.First(rest)
		if ended, ok, err := p.producers.Update(b, now); err == nil && ok && ended.Aborted {
			p.AddAborted(ended.AbortedTxn())
		}
		p.producers.AdvanceHighWatermark(b.NextOffset())
	}
	return nil
}

// LacksMarker reports whether a transaction of the prefix has its marker neither there nor in the log. It would stay
// open for ever on a replica that copies the log.
func (p *PrefixRewrite) LacksMarker() (bool, error) {
	open := p.producers.OpenTxns()
	if len(open) == 0 {
		return false, nil
	}
	_, err := p.log.Headers(p.next, p.log.EndOffset(), func(h segment.Header) bool {
		if h.Control {
			open = slices.DeleteFunc(open, func(t producerstate.OpenTxn) bool { return t.ProducerID == h.ProducerID })
		}
		return len(open) > 0
	})
	return len(open) > 0, err
}

// forgetHeadBelow voids what was known of the offsets that a prefix fills. The prefix has no holes. It may have values
// that the log had removed, so a rewrite that has begun must not remove their tombstones (see raiseBasis).
func (l *Log) forgetHeadBelow(end cluster.Offset) {
	holes := slices.DeleteFunc(slices.Clone(l.Holes()), func(hole MissingRange) bool { return hole.To <= end })
	l.holes.Store(&holes)
	l.basisDropped.Store(true)
	l.truncations.Add(1)
}
