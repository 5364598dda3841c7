package distant

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"strandline/internal/radix"
)

// Bucket is the name of the only bucket.
const Bucket = "distant"

// Link describes the way to the store. The zero value adds no delay.
type Link struct {
	// Delay passes before each request is served.
	Delay time.Duration
	// PutDelay, if set, replaces Delay for a PUT.
	PutDelay time.Duration
	// BytesPerSecond limits each body, in either direction.
	BytesPerSecond int
	// Every TailEvery-th request waits for TailDelay instead of Delay.
	TailEvery int
	TailDelay time.Duration
}

// Cloud is the usual link to a cloud store, and CloudWithTail adds its slow requests.
var (
	Cloud         = Link{Delay: 30 * time.Millisecond, BytesPerSecond: 80e6}
	CloudWithTail = Link{
		Delay:          Cloud.Delay,
		BytesPerSecond: Cloud.BytesPerSecond,
		TailEvery:      100,
		TailDelay:      2 * time.Second,
	}
)

// Counts is the traffic since the last Reset.
type Counts struct {
	Requests int
	// Slow requests waited for TailDelay.
	Slow int
	// Gets asked for an object. Repeats are those that asked for the same key and
	// range as a GET that was still in progress.
	Gets, Repeats int
	// Listed is the number of keys in the answers to listings.
	Listed int
	// Downloaded and Uploaded are bytes of objects.
	Downloaded, Uploaded int
}

// Store is a running server.
type Store struct {
	URL string

	mu       sync.Mutex
	link     Link
	counts   Counts
	active   int            // requests in progress
	ended    time.Time      // when the latest request ended
	reading  map[string]int // GETs in progress, by path and range
	objects  radix.Tree[*object]
	uploads  map[string]map[int]object // parts by upload id and number
	begun    int                       // uploads so far
	keepUpTo int64
}

// Start starts an empty store without delays.
func Start(t testing.TB) *Store {
	s := newStore()
	server := httptest.NewServer(s)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	s.URL = server.URL
	return s
}

func newStore() *Store {
	return &Store{reading: map[string]int{}, uploads: map[string]map[int]object{}}
}

// Properties configures a broker to use the store. It turns the journal off, so that the store's counts and delays are
// those of segments.
func (s *Store) Properties() map[string]string {
	return map[string]string{
		"remote.store.url":               "s3://" + Bucket + "/tier",
		"remote.store.endpoint":          s.URL,
		"remote.store.access.key.id":     "distant",
		"remote.store.secret.access.key": "distant",
		"remote.journal.interval.ms":     "0",
	}
}

// Reset sets the link for new requests, and the counts to zero.
func (s *Store) Reset(link Link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.link, s.counts = link, Counts{}
}

// Save returns a function that puts the objects back as they are now.
func (s *Store) Save() (restore func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	saved := s.objects
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.objects = saved
	}
}

// Counts returns the traffic since the last Reset.
func (s *Store) Counts() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts
}

// IdleFor reports whether no request has been in progress for the given time.
func (s *Store) IdleFor(d time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.active == 0 && time.Since(s.ended) >= d
}

// DiscardAbove makes the store keep only the size of larger bodies, which spares an
// upload the cost of new memory. A GET of such an object fails.
func (s *Store) DiscardAbove(bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepUpTo = bytes
}

// ServeHTTP implements http.Handler.
func (s *Store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	link, done := s.admit(r)
	defer done()
	if wait(r.Context(), link.Delay) {
		s.serve(w, r, &stream{ctx: r.Context(), bytesPerSecond: link.BytesPerSecond, due: time.Now()})
	}
}

// admit counts a request and returns its link.
func (s *Store) admit(r *http.Request) (link Link, done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	link = s.link
	s.active++
	s.counts.Requests++
	if r.Method == http.MethodPut {
		link.Delay = cmp.Or(link.PutDelay, link.Delay)
	}
	if link.TailEvery > 0 && s.counts.Requests%link.TailEvery == 0 {
		link.Delay = link.TailDelay
		s.counts.Slow++
	}
	get, span := r.Method == http.MethodGet && keyOf(r) != "", r.URL.Path+" "+r.Header.Get("Range")
	if get {
		s.counts.Gets++
		s.counts.Repeats += min(s.reading[span], 1)
		s.reading[span]++
	}
	return link, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.active--
		s.ended = time.Now()
		if get {
			s.reading[span]--
		}
	}
}

// count adds to a field of s.counts.
func (s *Store) count(field *int, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	*field += n
}

// wait reports whether the time passed before the context ended.
func wait(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

const (
	// pieceBytes move at once. Smaller pieces would cost more wake-ups.
	pieceBytes = 256 << 10
	// catchUp is how much lost time a stream may make up for, as a socket's buffer would.
	catchUp = 20 * time.Millisecond
)

// stream paces one body.
type stream struct {
	ctx            context.Context
	bytesPerSecond int
	due            time.Time
}

// pass waits until n more bytes have crossed the link. It returns false if the client is gone.
func (s *stream) pass(n int) bool {
	if s.bytesPerSecond == 0 {
		return true
	}
	if earliest := time.Now().Add(-catchUp); s.due.Before(earliest) {
		s.due = earliest
	}
	s.due = s.due.Add(time.Duration(n) * time.Second / time.Duration(s.bytesPerSecond))
	return wait(s.ctx, time.Until(s.due))
}
