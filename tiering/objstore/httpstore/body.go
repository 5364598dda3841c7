package httpstore

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync/atomic"

	"strandline/tiering/objstore"
)

// Reader is the request body given to a client library. It offers only Read and Seek, so the library can find its
// length without reading it, and then reads it in one pass. It remembers why reading failed.
type Reader struct {
	io.ReadSeeker
	size, read int64
	err        atomic.Pointer[error] // net/http may still read the body after the response has arrived
}

// NewReader reads a body from its start.
func NewReader(body objstore.Body) *Reader {
	return &Reader{ReadSeeker: io.NewSectionReader(body, 0, body.Size()), size: body.Size()}
}

func (r *Reader) Read(p []byte) (int, error) {
	n, err := r.ReadSeeker.Read(p)
	r.read += int64(n)
	if errors.Is(err, io.EOF) && r.read < r.size {
		err = io.ErrUnexpectedEOF
	}
	if (err != nil && !errors.Is(err, io.EOF)) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.err.Store(new(err))
	}
	return n, err
}

// ResponseBody is the body of a Get: it turns a truncated body into an error.
type ResponseBody struct {
	Body io.ReadCloser
	// Left is the number of bytes still expected, or -1 if the length is unknown.
	Left int64
	// Fail converts a read error into the driver's error.
	Fail func(error) error
}

func (b *ResponseBody) Read(p []byte) (int, error) {
	n, err := b.Body.Read(p)
	if b.Left >= 0 {
		b.Left -= int64(n)
	}
	if err == nil || (errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) && b.Left <= 0) {
		return n, err
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, b.Fail(err)
}

// Close implements io.Closer.
func (b *ResponseBody) Close() error { return b.Body.Close() }

// OpenDownload checks that a successful response has the range of a Get, and returns its body. On error it closes the
// body.
func (s *Session) OpenDownload(
	ctx context.Context, key string, off, n int64, resp *http.Response,
) (io.ReadCloser, error) {
	span, err := s.RangeHeader(key, off, n)
	switch {
	case span != "" && resp.ContentLength == 0:
		err = s.NewError(objstore.VerbGet, key, objstore.ErrRange, nil)
	case off == 0 && resp.StatusCode == http.StatusOK && 0 < resp.ContentLength && resp.ContentLength <= n:
		// The range covers the whole object.
	default:
		err = s.CheckRange(key, span, off, resp.Header.Get("Content-Range"))
	}
	if err != nil {
		_ = resp.Body.Close()
		return nil, err
	}
	fail := func(err error) error { return s.RequestError(ctx, objstore.VerbGet, key, err, Diagnosis{}) }
	return &ResponseBody{Body: resp.Body, Left: resp.ContentLength, Fail: fail}, nil
}
