package recordbatch

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"sync"

	"github.com/klauspost/compress/zstd"
)

const (
	// A workspace's buffer starts at workspaceBytesMin and grows on demand. A
	// batch that expands beyond workspaceBytesMax is read as a stream.
	workspaceBytesMin = 256 << 10
	workspaceBytesMax = 16 << 20

	// zstdWindowBytesMax is the largest window that Java's library accepts.
	zstdWindowBytesMax = 128 << 20
	// zstdBlockBytes is the most that one block decompresses to.
	zstdBlockBytes = 128 << 10
)

// These semaphores bound the memory for decompressing produced batches, however many
// connections send them (B6). A caller holds a slot only while it computes. Huge
// batches have their own slot, so they never block the others.
var (
	normalBatchSemaphore = make(chan struct{}, 2*runtime.GOMAXPROCS(0))
	hugeBatchSemaphore   = make(chan struct{}, 1)

	workspaces = sync.Pool{New: func() any { return new(workspace) }}
)

// workspace decompresses the batches that clients send. It accepts the framings
// that Kafka's Java client reads, which are fewer than Codec.Decompress accepts.
type workspace struct {
	buf      []byte
	deflated bytes.Reader
	inflater io.Reader // reads deflated
	zstd     *zstd.Decoder
	lz4      lz4Blocks
	snappy   snappyBlocks
}

func acquireWorkspace(slots chan struct{}) *workspace {
	slots <- struct{}{}
	return workspaces.Get().(*workspace)
}

func (w *workspace) release(slots chan struct{}) {
	w.returnToPool()
	<-slots
}

func (w *workspace) returnToPool() {
	if len(w.buf) > workspaceBytesMax {
		w.buf = nil
	}
	w.deflated.Reset(nil)
	w.lz4.rest, w.snappy.rest = nil, nil
	workspaces.Put(w)
}

// withDecompressedRecords calls use with a batch's records, decompressed to at most
// DecodedBytesMax. They are valid during the call.
func withDecompressedRecords(b Batch, use func(records []byte) error) error {
	try := func(slots chan struct{}, bytesMax int) error {
		w := acquireWorkspace(slots)
		defer w.release(slots)
		records, _, err := w.records(b, bytesMax)
		if err != nil {
			return err
		}
		return use(records)
	}
	if err := try(normalBatchSemaphore, workspaceBytesMax); !errors.Is(err, ErrTooLarge) {
		return err
	}
	return try(hugeBatchSemaphore, DecodedBytesMax)
}

// grow replaces the buffer with a larger one, unless it has bytesMax already.
func (w *workspace) grow(bytesMax int) bool {
	if len(w.buf) >= bytesMax {
		return false
	}
	w.buf = make([]byte, min(max(4*len(w.buf), workspaceBytesMin), bytesMax))
	return true
}

// records returns a batch's decompressed records, valid until release. Irregular
// means that Java reads the framing but other clients may not. The errors are
// ErrTooLarge and ErrBadCompression.
func (w *workspace) records(b Batch, bytesMax int) (records []byte, irregular bool, err error) {
	codec := b.Compression()
	if codec == None {
		return b.Payload(), false, nil
	}
	w.grow(workspaceBytesMin)
	for {
		n, irregular, err := w.decompress(codec, b.Payload())
		switch {
		case err == nil:
			return w.buf[:n], irregular, nil
		case !errors.Is(err, io.ErrShortBuffer):
			return nil, false, badCompression(codec, err)
		case !w.grow(bytesMax):
			return nil, false, tooLarge(bytesMax)
		}
	}
}

// decompress fills w.buf, or returns io.ErrShortBuffer.
func (w *workspace) decompress(codec Codec, src []byte) (size int, irregularFraming bool, err error) {
	switch codec {
	case Gzip:
		return w.gunzip(src)
	case Zstd:
		size, err = w.unzstd(src)
		return size, false, err
	}
	f := w.blockDecoder(codec)
	if err := f.open(src); err != nil {
		return 0, false, err
	}
	size, err = readBlocks(f, w.buf)
	return size, f.irregular(), err
}

func (w *workspace) unzstd(src []byte) (size int, err error) {
	if w.zstd == nil {
		w.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(false),
			zstd.WithDecoderMaxWindow(zstdWindowBytesMax), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return 0, err
		}
	}
	out, err := w.zstd.DecodeAll(src, w.buf[:0])
	switch {
	case errors.Is(err, zstd.ErrDecoderSizeExceeded), len(out) > len(w.buf):
		return 0, io.ErrShortBuffer
	case err != nil && len(w.buf)-len(out) < zstdBlockBytes:
		// If the buffer is nearly full, assume that it is too small: the decoder does not always report that as a size
		// error.
		return 0, io.ErrShortBuffer
	case err == nil && len(out) > 0 && &out[0] != &w.buf[0]:
		copy(w.buf, out) // the decoder moved to a buffer with more slack
	}
	return len(out), err
}

// blockDecoder is a framing whose blocks decompress independently: snappy or lz4.
type blockDecoder interface {
	open(src []byte) error
	// next decompresses one block into dst. It returns io.EOF after the last
	// block. After io.ErrShortBuffer it may be called again with more room.
	next(dst []byte) (int, error)
	// irregular reports, after io.EOF, whether the framing had a flaw that Java
	// overlooks.
	irregular() bool
}

func (w *workspace) blockDecoder(codec Codec) blockDecoder {
	if codec == LZ4 {
		return &w.lz4
	}
	return &w.snappy
}

func readBlocks(f blockDecoder, dst []byte) (size int, err error) {
	for err == nil {
		var n int
		n, err = f.next(dst[size:])
		size += n
	}
	if errors.Is(err, io.EOF) {
		return size, nil
	}
	return 0, err
}
