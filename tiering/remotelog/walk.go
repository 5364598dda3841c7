package remotelog

import (
	"errors"
	"fmt"
	"io"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// chunkView is a contiguous byte range of an object's batches, backed by Regions that the chunkView must release.
type chunkView struct {
	start, end int64 // positions in the object
	regions    []disk.Region
}

func (v *chunkView) add(regions []disk.Region) {
	for _, r := range regions {
		v.end += r.Bytes
	}
	v.regions = append(v.regions, regions...)
}

func (v *chunkView) release() {
	releaseAll(v.regions)
	v.regions, v.end = nil, v.start
}

// readAt fills p from a byte position in the object. The whole range must lie within v.
func (v *chunkView) readAt(p []byte, position int64) error {
	at := v.start
	for _, r := range v.regions {
		if position < at+r.Bytes {
			n := min(int64(len(p)), at+r.Bytes-position)
			if err := readFull(r, p[:n], position-at); err != nil {
				return err
			}
			p, position = p[n:], position+n
			if len(p) == 0 {
				return nil
			}
		}
		at += r.Bytes
	}
	return io.ErrUnexpectedEOF
}

// takeRegions returns the Regions of [from, to), and releases the other parts of the view.
func (v *chunkView) takeRegions(from, to int64) []disk.Region {
	var out []disk.Region
	at := v.start
	for _, r := range v.regions {
		begin, end := max(from, at), min(to, at+r.Bytes)
		next := at + r.Bytes
		if begin < end {
			r.Position += begin - at
			r.Bytes = end - begin
			out = append(out, r)
		} else {
			r.Release()
		}
		at = next
	}
	v.regions = nil
	return out
}

func readFull(r io.ReaderAt, p []byte, off int64) error {
	if n, err := r.ReadAt(p, off); n < len(p) {
		if err == nil || errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return err
	}
	return nil
}

// batchHeader holds a batch's position and header fields.
type batchHeader struct {
	position, bytes int64
	base, next      cluster.Offset
	maxTimestamp    int64
	leaderEpoch     cluster.LeaderEpoch
	emptied         bool // it has no records
}

func (b batchHeader) end() int64 { return b.position + b.bytes }

// errPastLoadedChunks means that the next batch header is not wholly in the loaded chunks.
var errPastLoadedChunks = errors.New("past the chunks at hand")

// errMalformed tells that there is no batch where one should be.
var errMalformed = errors.New("no record batch where one should be")

const (
	// After a batch of at most smallBatchBytes, batchWalker buffers headerScanBufferBytes at once, to get several headers
	// per read. After a larger batch it reads only the next header.
	smallBatchBytes       = 4 << 10
	headerScanBufferBytes = 16 << 10
)

// batchWalker iterates over an object's batches, reading only their headers.
type batchWalker struct {
	v        *chunkView
	position int64 // byte position of the next batch
	limit    int64 // end of the batches in the object
	lastNext cluster.Offset
	lastSize int64

	window   []byte
	windowAt int64
}

// next returns the next batch; io.EOF after the last one.
func (w *batchWalker) next() (batchHeader, error) {
	if w.position == w.limit {
		return batchHeader{}, io.EOF
	}
	if w.position+recordbatch.HeaderBytes > w.limit {
		return batchHeader{}, fmt.Errorf("%w: position %d", errMalformed, w.position)
	}
	if w.position+recordbatch.HeaderBytes > w.v.end {
		return batchHeader{}, errPastLoadedChunks
	}
	h, err := w.header()
	if err != nil {
		return batchHeader{}, err
	}
	b := batchHeader{
		position:     w.position,
		bytes:        int64(h.Bytes()),
		base:         h.BaseOffset(),
		next:         h.NextOffset(),
		maxTimestamp: h.MaxTimestamp(),
		leaderEpoch:  h.PartitionLeaderEpoch(),
		emptied:      h.RecordCount() == 0,
	}
	if h.Magic() != 2 || b.bytes < recordbatch.HeaderBytes || b.end() > w.limit || b.base < w.lastNext ||
		b.next <= b.base {
		return batchHeader{}, fmt.Errorf("%w: position %d", errMalformed, w.position)
	}
	w.position = b.end()
	w.lastNext = b.next
	w.lastSize = b.bytes
	return b, nil
}

// header reads the batch header at w.position, which must lie within the loaded chunks.
func (w *batchWalker) header() (recordbatch.Batch, error) {
	if off := w.position - w.windowAt; off >= 0 && off+recordbatch.HeaderBytes <= int64(len(w.window)) {
		return recordbatch.Batch(w.window[off : off+recordbatch.HeaderBytes]), nil
	}
	n := int64(recordbatch.HeaderBytes)
	if w.lastSize > 0 && w.lastSize <= smallBatchBytes {
		n = min(headerScanBufferBytes, w.v.end-w.position)
	}
	if int64(cap(w.window)) < n {
		w.window = make([]byte, n)
	}
	w.window, w.windowAt = w.window[:n], w.position
	if err := w.v.readAt(w.window, w.position); err != nil {
		return nil, err
	}
	return recordbatch.Batch(w.window[:recordbatch.HeaderBytes]), nil
}
