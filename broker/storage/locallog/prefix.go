package locallog

import (
	"fmt"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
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
