package segment

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"math"
	"sync"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// Header describes one batch found by a walk over a .log file.
type Header struct {
	Position     int64
	Bytes        int64
	Base, Next   cluster.Offset // Next is exclusive
	LeaderEpoch  cluster.LeaderEpoch
	MaxTimestamp int64
	// ProducerID is set for a transactional batch or a transaction marker. Otherwise it is
	// NoProducerID.
	ProducerID cluster.ProducerID
	Control    bool
	Empty      bool // compaction has removed all of the batch's records
	Sparse     bool // some of the batch's offsets have no record, as after compaction
	crc        uint32
}

func isSparse(b recordbatch.Batch) bool {
	return cluster.Offset(b.RecordCount()) < b.NextOffset()-b.BaseOffset()
}

// End is the position of the next batch.
func (h Header) End() int64 { return h.Position + h.Bytes }

const (
	headerChunkBytes = 4096
	batchChunkBytes  = 256 << 10
)

var headerChunks = sync.Pool{New: func() any { return new([headerChunkBytes]byte) }}

// batchBuffers holds empty buffers for Batches, of up to pooledBatchBytesMax.
var batchBuffers = sync.Pool{New: func() any { return new([]byte) }}

const pooledBatchBytesMax = 4 << 20

func releaseBatchBuffer(buf *[]byte) {
	if cap(*buf) <= pooledBatchBytesMax {
		*buf = (*buf)[:0]
		batchBuffers.Put(buf)
	}
}

// segmentOffsetsMax is the maximum number of offsets in a segment, because indexes store 31-bit relative offsets.
const segmentOffsetsMax = math.MaxInt32 + 1

// headerWalk iterates over the batch headers of a .log file. It checks that offsets increase and stay within one
// segment's range, and that each batch ends within the first limit bytes.
type headerWalk struct {
	src   io.ReaderAt
	name  string
	pos   int64 // file position of the next batch
	limit int64
	from  cluster.Offset // lowest base offset that the next batch may have
	past  cluster.Offset // exclusive offset limit; 0: the initial from plus segmentOffsetsMax
	// damage ends the walk with its error, even where the header looks sound.
	damage []Damage
	// largeBatches says that a chunk would probably hold only the first header.
	largeBatches bool

	chunk      *[headerChunkBytes]byte
	chunkStart int64
	chunkBytes int

	h   Header // the current batch
	err error
}

func (w *headerWalk) next() bool {
	if w.pos >= w.limit || w.err != nil {
		return false
	}
	if d, ok := damageAt(w.damage, w.pos); ok {
		return w.failCorrupt(d)
	}
	if w.limit-w.pos < recordbatch.HeaderBytes {
		return w.failCorrupt(ErrTornTail)
	}
	if !w.bufferHeader() {
		return false
	}
	p := w.chunk[w.pos-w.chunkStart : w.chunkBytes]
	size, err := recordbatch.PeekSize(p)
	if err != nil {
		return w.failCorrupt(err)
	}
	b := recordbatch.Batch(p[:recordbatch.HeaderBytes])
	if b.Magic() != 2 {
		return w.failCorrupt(fmt.Errorf("%w %d", recordbatch.ErrBadMagic, b.Magic()))
	}
	h := Header{
		Position:     w.pos,
		Bytes:        int64(size),
		Base:         b.BaseOffset(),
		Next:         b.NextOffset(),
		LeaderEpoch:  b.PartitionLeaderEpoch(),
		MaxTimestamp: b.MaxTimestamp(),
		ProducerID:   txnProducer(b),
		Control:      b.IsControl(),
		Empty:        b.RecordCount() == 0,
		Sparse:       isSparse(b),
		crc:          b.CRC(),
	}
	if h.End() > w.limit {
		return w.failCorrupt(fmt.Errorf("%w: %d bytes of %d", ErrTornTail, w.limit-w.pos, h.Bytes))
	}
	if w.past == 0 {
		w.past = w.from + segmentOffsetsMax
	}
	if err := checkOffsetOrder(h.Base, h.Next, w.from, w.past); err != nil {
		return w.failCorrupt(err)
	}
	w.h = h
	w.pos = h.End()
	w.from = h.Next
	return true
}

// nextSound is like next, but steps over damage.
func (w *headerWalk) nextSound() bool {
	if d, ok := damageAt(w.damage, w.pos); ok {
		w.pos = d.End
	}
	return w.next()
}

// checkOffsetOrder checks that a batch's offsets are within [from, limit). No checksum covers the base offset.
func checkOffsetOrder(base, next, from, limit cluster.Offset) error {
	if base < from || next <= base || next > limit {
		return fmt.Errorf("offsets %d to %d, want from %d, below %d: %w", base, next-1, from, limit, ErrUnordered)
	}
	return nil
}

// txnProducer is the producer of a transaction's batch.
func txnProducer(b recordbatch.Batch) cluster.ProducerID {
	if b.IsTransactional() || b.IsControl() {
		return b.ProducerID()
	}
	return cluster.NoProducerID
}

// bufferHeader reads the next batch header into the chunk buffer. After a large batch it does not read ahead.
func (w *headerWalk) bufferHeader() bool {
	if w.chunk == nil {
		w.chunk = headerChunks.Get().(*[headerChunkBytes]byte)
	} else if at := w.pos - w.chunkStart; at >= 0 && at+recordbatch.HeaderBytes <= int64(w.chunkBytes) {
		return true
	}
	want := int64(headerChunkBytes)
	if w.h.Bytes >= headerChunkBytes || (w.h.Bytes == 0 && w.largeBatches) {
		want = recordbatch.HeaderBytes
	}
	n, err := readAtLeast(w.src, w.chunk[:min(want, w.limit-w.pos)], w.pos, recordbatch.HeaderBytes)
	if err != nil {
		w.err = logReadError(w.name, w.pos, err)
		return false
	}
	w.chunkStart, w.chunkBytes = w.pos, n
	return true
}

func (w *headerWalk) failCorrupt(cause error) bool {
	w.err = &CorruptError{w.name, w.pos, cause}
	return false
}

func (w *headerWalk) close() {
	if w.chunk != nil {
		headerChunks.Put(w.chunk)
		w.chunk = nil
	}
}

// LocatedBatch is a batch and where it lies in its file.
type LocatedBatch struct {
	Position int64
	Batch    recordbatch.Batch
}

// Batches yields the batches of a .log file between the positions from and size. It
// verifies each checksum, and that offsets rise from base and fit one segment. A batch
// is valid only within its iteration. An error ends the sequence: a read error, or a
// *CorruptError with the file and position of the bad or unreadable batch.
func Batches(src io.ReaderAt, size int64, from int64, base cluster.Offset, name string) iter.Seq2[LocatedBatch, error] {
	return func(yield func(LocatedBatch, error) bool) {
		buf := batchBuffers.Get().(*[]byte)
		r := batchReader{src: src, size: size, buf: *buf, bufStart: from}
		defer func() {
			*buf = r.buf
			releaseBatchBuffer(buf)
		}()
		r.yieldVerified(base, name, yield)
	}
}

// batchesInMemory is Batches for bytes that have been read. It copies nothing.
func batchesInMemory(data []byte, base cluster.Offset, name string) iter.Seq2[LocatedBatch, error] {
	return func(yield func(LocatedBatch, error) bool) {
		r := batchReader{size: int64(len(data)), buf: data}
		r.yieldVerified(base, name, yield)
	}
}

// batchReader reads the batches of a file in order, and each byte once.
type batchReader struct {
	src  io.ReaderAt
	size int64
	// buf has the file's bytes from bufStart on.
	buf      []byte
	bufStart int64
}

func (r *batchReader) yieldVerified(base cluster.Offset, name string, yield func(LocatedBatch, error) bool) {
	past := base + segmentOffsetsMax
	for pos := r.bufStart; pos < r.size; {
		b, err := r.batchAt(pos)
		if err == nil {
			err = b.Verify()
		}
		if err == nil {
			err = checkOffsetOrder(b.BaseOffset(), b.NextOffset(), base, past)
		}
		if err != nil {
			if !errors.As(err, new(readError)) {
				err = &CorruptError{name, pos, err}
			}
			yield(LocatedBatch{Position: pos}, err)
			return
		}
		if !yield(LocatedBatch{pos, b}, nil) {
			return
		}
		pos += int64(len(b))
		base = b.NextOffset()
	}
}

// readError is a failed read, as opposed to wrong bytes or an unreadable block.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// batchAt returns the batch at file position pos, which must be within the buffer or at its end.
func (r *batchReader) batchAt(pos int64) (recordbatch.Batch, error) {
	p, err := r.bytesAt(pos, recordbatch.HeaderBytes)
	if err != nil {
		return nil, err
	}
	bytes, err := recordbatch.PeekSize(p)
	if err != nil {
		return nil, err
	}
	if p, err = r.bytesAt(pos, int64(bytes)); err != nil {
		return nil, err
	}
	b, _, err := recordbatch.First(p)
	return b, err
}

// bytesAt returns at least need bytes from a position on. It reads only those that the buffer lacks, and some more.
func (r *batchReader) bytesAt(pos, need int64) ([]byte, error) {
	if r.size-pos < need {
		return nil, fmt.Errorf("%w: %d bytes of %d", ErrTornTail, r.size-pos, need)
	}
	kept := r.buf[pos-r.bufStart:]
	if int64(len(kept)) >= need {
		return kept, nil
	}
	n := min(max(need, batchChunkBytes), r.size-pos)
	if int64(cap(r.buf)) < n {
		r.buf = make([]byte, 0, n)
	}
	r.buf = append(r.buf[:0], kept...)
	r.bufStart = pos
	have := len(r.buf)
	got, err := readAtLeast(r.src, r.buf[have:n], pos+int64(have), int(need)-have)
	if isUnreadable(err) {
		return nil, err
	}
	if err != nil {
		return nil, readError{err}
	}
	r.buf = r.buf[:have+got]
	return r.buf, nil
}
