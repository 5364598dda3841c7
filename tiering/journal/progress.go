package journal

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"strandline/internal/cluster"
)

// tip is the end of a stored piece, and the leader epoch of its last record.
type tip struct {
	end   cluster.Offset
	epoch cluster.LeaderEpoch
}

// progress is how far the journal has one log.
type progress struct {
	tip
	// known is false while the store may have pieces that this broker has not looked for.
	known bool
	// since is a time before which no unsaved record arrived. It is zero if the last round saved all.
	since time.Time
	// seen is the high watermark at the last look, if looked is set.
	seen   cluster.Offset
	looked bool
}

// savedEnd returns the offset below which the store has a log, as segments or pieces (J2).
func (p progress) savedEnd(l *log) cluster.Offset {
	if p.end > l.RemoteEndOffset && l.has(p.tip) {
		return p.end
	}
	return l.RemoteEndOffset
}

// ledger has the progress of the covered logs that this broker leads. It is safe for concurrent use.
type ledger struct {
	mu   sync.Mutex
	logs map[cluster.TopicPartition]progress
	// cut is when the last round read the high watermarks.
	cut time.Time

	// Only the rounds use these. arrived has the bytes that the looks since the cut have found to be new, and writeRate
	// is as in nextWriteRate.
	arrived   int64
	writeRate float64
}

func newLedger(now time.Time) *ledger {
	return &ledger{logs: map[cluster.TopicPartition]progress{}, cut: now}
}

func (g *ledger) get(tp cluster.TopicPartition) progress {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.logs[tp]
}

func (g *ledger) update(tp cluster.TopicPartition, change func(*progress)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := g.logs[tp]
	change(&p)
	g.logs[tp] = p
}

// look notes whether a log has committed records that the store lacks, and reports that.
func (g *ledger) look(l *log) (behind bool) {
	saved := g.get(l.Partition).savedEnd(l)
	behind = saved < l.HighWatermark
	g.update(l.Partition, func(p *progress) {
		if p.looked {
			g.arrived += l.bytesFrom(p.seen)
		}
		p.seen, p.looked = l.HighWatermark, true
		switch begun := l.segmentBegunAt(saved); {
		case !behind:
			p.known, p.since = true, time.Time{}
		case p.since.IsZero():
			p.since = g.cut
		case begun.After(p.since): // segment objects have the older records by now
			p.since = begun
		}
	})
	return behind
}

// setCut ends the looks of a round that began at a time.
func (g *ledger) setCut(at time.Time) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.writeRate = nextWriteRate(g.writeRate, g.arrived, at.Sub(g.cut))
	g.cut, g.arrived = at, 0
}

// advance notes a log's last stored piece, which is zero if it has none.
func (g *ledger) advance(l *log, to tip) {
	g.update(l.Partition, func(p *progress) {
		p.tip, p.known = to, true
		if to.end >= l.HighWatermark {
			p.since = time.Time{}
		}
	})
}

func (g *ledger) partitions() []cluster.TopicPartition {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Keys(g.logs))
}

func (g *ledger) remove(tp cluster.TopicPartition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.logs, tp)
}

// forgetPieces makes every log begin anew.
func (g *ledger) forgetPieces() {
	g.mu.Lock()
	defer g.mu.Unlock()
	for tp, p := range g.logs {
		g.logs[tp] = progress{since: p.since}
	}
}

// unsavedSince returns a time before which no unsaved record of a log arrived. It is zero if that is unknown.
func (g *ledger) unsavedSince(tp cluster.TopicPartition) time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := g.logs[tp]; p.known {
		return cmp.Or(p.since, g.cut)
	}
	return time.Time{}
}

// completeUpTo returns the time up to which the store has the committed records of all logs.
func (g *ledger) completeUpTo() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	oldest := g.cut
	for _, p := range g.logs {
		if !p.since.IsZero() && p.since.Before(oldest) {
			oldest = p.since
		}
	}
	return oldest
}
