package archive

import (
	"sync"
	"time"

	"strandline/tiering/pace"
)

// surgeWindow is the time within which unpaced uploads count as one.
const surgeWindow = time.Second

// surge adds up the unpaced uploads that begin together. A wave of small ones delays the producers as much as one large
// upload does, whereas a few small ones are over before spare processors could pay.
type surge struct {
	mu    sync.Mutex
	began time.Time
	bytes int64
}

// add counts an upload, and reports whether it is large, alone or with those just before it.
func (s *surge) add(now time.Time, bytes int64) (large bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.began) >= surgeWindow {
		s.began = now
		s.bytes = 0
	}
	s.bytes += bytes
	return s.bytes > pace.SmallBytes
}

// busyFlag reports each change of its value, which starts as false.
type busyFlag struct {
	report func(busy bool)
	busy   bool
}

func (b *busyFlag) set(busy bool) {
	if busy != b.busy {
		b.busy = busy
		b.report(busy)
	}
}
