package recordbatch

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

const (
	// streamedBatchBytesMax limits how much of one batch is decompressed as a stream. No uncompressed batch can be
	// larger.
	streamedBatchBytesMax = math.MaxInt32
	streamBufferBytes     = 64 << 10
)

// recordSummary is what the checks and lookups need to know about a record.
type recordSummary struct {
	timestampDelta int64
	bytes          int // without the length field
	offsetDelta    int32
	keyed          bool
	// oddNull marks a key or value length below -1. Java reads it as null, but
	// librdkafka stops at the record.
	oddNull bool
}

// streamRecords visits the records of a compressed batch without holding any of
// them in memory. It reads at most bytesMax.
func streamRecords(b Batch, bytesMax int, visit func(index int32, r recordSummary)) error {
	w := acquireWorkspace(hugeBatchSemaphore)
	defer w.release(hugeBatchSemaphore)
	r, err := w.reader(b.Compression(), b.Payload())
	if err != nil {
		return badCompression(b.Compression(), err)
	}
	defer r.Close()
	s := recordStream{r: bufio.NewReaderSize(r, streamBufferBytes), bytesMax: bytesMax}
	err = s.each(b.RecordCount(), visit)
	if s.readErr != nil && !errors.Is(s.readErr, ErrTooLarge) {
		return badCompression(b.Compression(), s.readErr)
	}
	if s.readErr != nil {
		return s.readErr
	}
	return err
}

func (w *workspace) reader(codec Codec, src []byte) (io.ReadCloser, error) {
	switch codec {
	case Gzip:
		return gzip.NewReader(bytes.NewReader(src))
	case Zstd:
		d, err := zstd.NewReader(bytes.NewReader(src), zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false),
			zstd.WithDecoderMaxWindow(zstdWindowBytesMax), zstd.WithDecodeBuffersBelow(0))
		if err != nil {
			return nil, err
		}
		return d.IOReadCloser(), nil
	}
	f := w.blockDecoder(codec)
	return io.NopCloser(&blockReader{w: w, blocks: f}), f.open(src)
}

// blockReader decompresses one block at a time.
type blockReader struct {
	w      *workspace
	blocks blockDecoder
	unread []byte
	err    error
}

func (r *blockReader) Read(p []byte) (int, error) {
	for len(r.unread) == 0 {
		if r.err != nil {
			return 0, r.err
		}
		switch n, err := r.blocks.next(r.w.buf); {
		case !errors.Is(err, io.ErrShortBuffer):
			r.unread, r.err = r.w.buf[:n], err
		case !r.w.grow(DecodedBytesMax):
			r.err = tooLarge(DecodedBytesMax)
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// recordStream parses records by the same rules as cursor, from a reader.
type recordStream struct {
	r        *bufio.Reader
	pos      int
	bytesMax int
	broken   bool  // a record did not parse
	readErr  error // the first error of r other than io.EOF, or ErrTooLarge
}

func (s *recordStream) each(count int32, visit func(int32, recordSummary)) error {
	for index := range count {
		if len(s.peek()) == 0 {
			return tooFewRecords(index, count)
		}
		start := s.pos
		r := s.next()
		if s.broken {
			return badRecord(index, start)
		}
		visit(index, r)
	}
	if len(s.peek()) > 0 {
		return tooManyRecords(count)
	}
	return nil
}

func (s *recordStream) next() recordSummary {
	r := recordSummary{bytes: int(s.varint())}
	start := s.pos
	s.skip(1) // attributes
	delta, n := varlong(s.peek(), 0)
	s.skip(n)
	r.timestampDelta, r.offsetDelta = delta, s.varint()
	keyBytes, valueBytes := s.skipField(), s.skipField()
	r.keyed, r.oddNull = keyBytes >= 0, min(keyBytes, valueBytes) < -1
	headers := s.varint()
	for ; headers > 0 && !s.broken && s.pos-start < r.bytes && s.skipField() >= 0; headers-- {
		s.skipField()
	}
	s.broken = s.broken || headers != 0 || s.pos-start != r.bytes
	return r
}

// skipField skips a key or a value. It returns the length, which is negative for null.
func (s *recordStream) skipField() int32 {
	n := s.varint()
	s.skip(int(max(n, 0)))
	return n
}

func (s *recordStream) varint() int32 {
	v, n := varint(s.peek(), 0)
	s.skip(n)
	return v
}

func (s *recordStream) peek() []byte {
	p, err := s.r.Peek(binary.MaxVarintLen64)
	s.recordReadError(err)
	return p
}

// skip consumes n bytes. A negative n means that a varint was malformed, and marks the stream as broken.
func (s *recordStream) skip(n int) {
	switch {
	case s.broken || n < 0:
		s.broken = true
	case n > s.bytesMax-s.pos:
		s.broken = true
		s.recordReadError(tooLarge(s.bytesMax))
	default:
		_, err := s.r.Discard(n)
		s.pos, s.broken = s.pos+n, err != nil
		s.recordReadError(err)
	}
}

func (s *recordStream) recordReadError(err error) {
	if err != nil && s.readErr == nil && !errors.Is(err, io.EOF) {
		s.readErr = err
	}
}
