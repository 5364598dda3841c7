package s3proto

import (
	"errors"
	"io"

	"strandline/tiering/objstore"
)

// Reader is the request body given to an S3 client library. It offers only Read and Seek, so the library can find its length
// without reading it, and then reads it in one pass. It remembers why reading failed.
type Reader struct {
	io.ReadSeeker
	size, read int64
	err        error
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
	if err != nil && !errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		r.err = err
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
	if err == nil || errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) && b.Left <= 0 {
		return n, err
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return n, b.Fail(err)
}

// Close implements io.Closer.
func (b *ResponseBody) Close() error { return b.Body.Close() }
