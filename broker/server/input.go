package server

import (
	"io"
	"sync"
	"time"
)

const (
	// watchDelay is how long a request runs before the server checks that its client is still there. Most
	// requests are faster, so they cost no goroutine, and a client that has closed only its sending side gets them.
	watchDelay = 200 * time.Millisecond
	// watchedBytesMax bounds the later requests that are buffered in search of the end of the stream.
	watchedBytesMax = 1 << 20
	watchReadBytes  = 4 << 10
)

// input is a connection's incoming stream. While the connection's reader is busy with a request, input can read
// on in the background, which shows whether the client has left. Read returns those bytes later.
//
// Only the connection's reader calls its methods, and it calls no Read during a watch.
type input struct {
	stream io.Reader
	ended  func() // called if the stream ends during a watch

	mu       sync.Mutex
	changed  sync.Cond
	watching bool
	reading  bool // the background read is running; it outlasts its watch until bytes arrive
	buffered []byte
	err      error // what the background read got after buffered
}

func newInput(stream io.Reader, ended func()) *input {
	in := &input{stream: stream, ended: ended}
	in.changed.L = &in.mu
	return in
}

func (in *input) Read(b []byte) (int, error) {
	if n, err := in.takeBuffered(b); n > 0 || err != nil {
		return n, err
	}
	return in.stream.Read(b)
}

func (in *input) takeBuffered(b []byte) (int, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.reading && len(in.buffered) == 0 {
		in.changed.Wait()
	}
	if len(in.buffered) == 0 {
		in.buffered = nil
		err := in.err
		if isDeadlineError(err) {
			in.err = nil // a hang-up reads on under a new deadline
		}
		return 0, err
	}
	n := copy(b, in.buffered)
	in.buffered = in.buffered[n:]
	return n, nil
}

// endWith makes rest the last bytes of the stream, which the caller has read to its end.
func (in *input) endWith(rest []byte) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.buffered, in.err = rest, io.EOF
}

// watch looks for the end of the stream, from watchDelay on and until stop is called.
func (in *input) watch() (stop func()) {
	in.setWatching(true)
	timer := time.AfterFunc(watchDelay, in.readInBackground)
	return func() {
		timer.Stop()
		in.setWatching(false)
	}
}

func (in *input) setWatching(watching bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.watching = watching
}

func (in *input) readInBackground() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.reading {
		return
	}
	b := make([]byte, watchReadBytes)
	for in.watching && in.err == nil && len(in.buffered) < watchedBytesMax {
		in.reading = true
		in.mu.Unlock()
		n, err := in.stream.Read(b)
		in.mu.Lock()
		in.reading = false
		in.buffered = append(in.buffered, b[:n]...)
		in.err = err
		in.changed.Broadcast()
	}
	// A deadline means that the server is stopping, or the login is revoked. The client still gets its response.
	if in.watching && in.err != nil && !isDeadlineError(in.err) {
		in.ended()
	}
}

// awaitBackgroundRead returns when nothing reads the stream. The caller must have closed it.
func (in *input) awaitBackgroundRead() {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.reading {
		in.changed.Wait()
	}
}
