package locallog

import (
	"time"

	"strandline/internal/due"
)

// NextDue returns the earliest time at which, without further appends, a roll or flush is due or a producer expires.
// Only the log's writer may call it.
func (l *Log) NextDue() time.Time {
	s, next := l.settings.Load(), l.producers.NextExpiry()
	if created, written := l.active().Created(); written && s.SegmentAge > 0 {
		next = due.Earliest(next, created.Add(s.SegmentAge-l.jitter))
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.FlushInterval > 0 && !l.mu.unflushedSince.IsZero() && l.FlushedOffset() < l.EndOffset() {
		next = due.Earliest(next, l.mu.unflushedSince.Add(s.FlushInterval))
	}
	return next
}
