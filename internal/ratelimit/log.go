package ratelimit

import (
	"maps"
	"sync"
	"time"
)

// Log limits how often each kind of line is logged. The zero value is ready, and safe for
// concurrent use.
type Log struct {
	// KindsMax, if not 0, bounds the kinds that are remembered. At the bound a new kind is
	// suppressed until an old one expires, or with ResetWhenFull all old ones are forgotten.
	KindsMax      int
	ResetWhenFull bool

	mu    sync.Mutex
	kinds map[string]*logSuppressionState
}

type logSuppressionState struct {
	next       time.Time
	suppressed int
}

// Allow reports whether to log a line now. It allows one of each kind in each interval.
func (l *Log) Allow(kind string, every time.Duration) bool {
	_, ok := l.AllowWithCount(kind, every)
	return ok
}

// AllowWithCount is like Allow, and also returns how many lines were suppressed since the last one.
func (l *Log) AllowWithCount(kind string, every time.Duration) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	switch k := l.kinds[kind]; {
	case l.kinds == nil:
		l.kinds = map[string]*logSuppressionState{}
	case k != nil && now.Before(k.next):
		k.suppressed++
		return 0, false
	case k != nil:
		suppressed = k.suppressed
	case l.KindsMax > 0 && len(l.kinds) >= l.KindsMax:
		maps.DeleteFunc(l.kinds, func(_ string, old *logSuppressionState) bool {
			return l.ResetWhenFull || !now.Before(old.next)
		})
		if len(l.kinds) >= l.KindsMax {
			return 0, false
		}
	}
	l.kinds[kind] = &logSuppressionState{next: now.Add(every)}
	return suppressed, true
}
