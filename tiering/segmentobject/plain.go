package segmentobject

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/zstd"

	"strandline/metadata/request"
	"strandline/tiering/objstore"
)

// PlainView reads an object as if it were not compressed: the batches as in the log, and then the rest of the object
// as it is stored (Z1).
type PlainView struct {
	Store   objstore.Store
	Key     string
	Summary request.ObjectSummary
	// Index is needed only to open chunks without the rest of the object.
	Index *ShortIndex
}

// Open reads n bytes at a position with one GET (Z6). The range is whole chunks, or lies after the batches, or is the
// whole view of an object that fits in memory. The caller verifies the bytes with VerifyChunks and ParseIndex.
func (p PlainView) Open(ctx context.Context, position, n int64) (io.ReadCloser, error) {
	sum := p.Summary
	switch {
	case !sum.Compressed() || position >= sum.SegmentBytes:
		return p.Store.Get(ctx, p.Key, position-sum.SavedBytes, n)
	case position > 0 || n < sum.PlainBytes():
		return p.Index.x.openChunks(ctx, p.Store, position, position+n)
	}
	body, err := p.Store.Get(ctx, p.Key, 0, sum.ObjectBytes)
	if err != nil {
		return nil, err
	}
	plain := lazyReader(sync.OnceValues(func() (io.Reader, error) { return p.expandWhole(body) }))
	return expandedBody{plain, body}, nil
}

// expandWhole buffers the object, because the table of its frames is at its end.
func (p PlainView) expandWhole(body io.Reader) (io.Reader, error) {
	stored := make([]byte, p.Summary.ObjectBytes)
	if err := readFull(body, stored); err != nil {
		return nil, err
	}
	x, err := ParseIndex(p.Key, p.Summary, stored[p.Summary.IndexPosition:])
	if err != nil {
		return nil, err
	}
	rest := bytes.NewReader(stored)
	return io.MultiReader(x.expand(rest, 0, len(x.footer.Frames)), rest), nil
}

// lazyReader takes no memory before the first Read, so a download that waits for the cache's memory holds none.
type lazyReader func() (io.Reader, error)

func (l lazyReader) Read(p []byte) (int, error) {
	r, err := l()
	if err != nil {
		return 0, err
	}
	return r.Read(p)
}

// expandedBody reads plain bytes, and closes the response that they come from.
type expandedBody struct {
	io.Reader
	io.Closer
}

// openChunks reads the plain bytes [from, to), which are one or more whole chunks.
func (in *Index) openChunks(ctx context.Context, s objstore.Store, from, to int64) (io.ReadCloser, error) {
	if err := in.checkWholeChunks(from, to); err != nil {
		return nil, fmt.Errorf("read %q: %w", in.key, err)
	}
	f := in.footer
	first, last := int(from/f.ChunkBytes), int((to-1)/f.ChunkBytes)
	start := f.frame(first).Position
	body, err := s.Get(ctx, in.key, start, f.frame(last).end()-start)
	if err != nil {
		return nil, err
	}
	return expandedBody{in.expand(body, first, last+1), body}, nil
}

// expand turns the stored form of the chunks [first, end) into their plain bytes.
func (in *Index) expand(stored io.Reader, first, end int) io.Reader {
	if !in.footer.compressed() {
		return stored
	}
	return &chunkReader{index: in, stored: stored, next: first, end: end}
}

// chunkReader decodes and verifies frames (Z2). It decodes straight into a buffer that takes a whole chunk.
type chunkReader struct {
	index     *Index
	stored    io.Reader
	next, end int
	// decoder is not pooled, for the reason given at keyWriter. It starts no goroutine, and so needs no Close.
	decoder *zstd.Decoder
	frame   []byte
	// chunk serves smaller reads, and unread is its rest.
	chunk, unread []byte
	err           error
}

func (c *chunkReader) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		if c.next == c.end {
			return 0, io.EOF
		}
		size := int(c.index.footer.chunkSize(c.next))
		if len(p) >= size {
			return c.readNext(p[:size])
		}
		c.chunk = slices.Grow(c.chunk[:0], size)[:size]
		if _, err := c.readNext(c.chunk); err != nil {
			return 0, err
		}
		c.unread = c.chunk
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// readNext fills chunk with the next chunk. After an error, it keeps returning that error.
func (c *chunkReader) readNext(chunk []byte) (int, error) {
	f := c.index.footer
	position := int64(c.next) * f.ChunkBytes
	if c.err == nil {
		c.err = c.decode(f.Frames[c.next], position, chunk)
	}
	if c.err == nil {
		c.err = c.index.VerifyChunks(position, chunk)
	}
	if c.err != nil {
		return 0, c.err
	}
	c.next++
	return len(chunk), nil
}

func (c *chunkReader) decode(frame Frame, position int64, chunk []byte) (err error) {
	if frame.Bytes == int64(len(chunk)) {
		return readFull(c.stored, chunk)
	}
	damaged := func(cause error) error {
		return corruptError(c.index.key, position, "the frame stored at byte %d: %w", frame.Position, cause)
	}
	c.frame = slices.Grow(c.frame[:0], int(frame.Bytes))[:frame.Bytes]
	if err := readFull(c.stored, c.frame); err != nil {
		return err
	}
	if got := objstore.CRC32C(c.frame); got != frame.CRC32C {
		return damaged(fmt.Errorf("chunk checksum: stored %08x, computed %08x", frame.CRC32C, got))
	}
	if c.decoder == nil {
		c.decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxChunkBytes),
			zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return err
		}
	}
	out, err := c.decoder.DecodeAll(c.frame, chunk[:0:len(chunk)])
	switch {
	case err != nil:
		return damaged(err)
	case len(out) != len(chunk):
		return damaged(fmt.Errorf("it expands to %d bytes, expected %d", len(out), len(chunk)))
	case &out[0] != &chunk[0]: // the decoder may move to a larger buffer near the end
		copy(chunk, out)
	}
	return nil
}

// readFull is io.ReadFull for bytes that must exist.
func readFull(r io.Reader, b []byte) error {
	_, err := io.ReadFull(r, b)
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
