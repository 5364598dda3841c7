package peer

import (
	"container/list"
	"context"
	"sync"
)

// strangersMax bounds a listener's connections that are still in a handshake.
const strangersMax = 1024

// strangers holds the connections that are still in a handshake. At the limit the oldest
// ends, so connections that stall cannot lock the nodes out.
type strangers struct {
	mu   sync.Mutex
	ends list.List // of context.CancelFunc, oldest first
}

// enter returns a context that ends when the connection has lost its place.
func (s *strangers) enter(parent context.Context) (ctx context.Context, leave func()) {
	ctx, end := context.WithCancel(parent)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ends.Len() == strangersMax {
		if oldest, ok := s.ends.Remove(s.ends.Front()).(context.CancelFunc); ok {
			oldest()
		}
	}
	place := s.ends.PushBack(end)
	return ctx, func() {
		end()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.ends.Remove(place)
	}
}
