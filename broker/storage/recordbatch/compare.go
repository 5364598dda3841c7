package recordbatch

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
)

// Likeness is the result of Compare.
type Likeness int8

const (
	// Undecided means that the stored batch cannot be read, or that compaction has removed the records that could differ.
	Undecided Likeness = iota
	// SameRecords means that all keys, values and headers are equal.
	SameRecords
	// OtherRecords means that at least one key, value or header differs.
	OtherRecords
)

// Compare tells whether a batch that has passed ValidateProduced has the records of a stored batch that has passed
// Verify. Clients may stamp and compress a retry anew, and so may the broker. So timestamps and codecs do not count.
//
// It needs the memory of two validations (B6). Its only error is that of ctx, which bounds its time.
func Compare(ctx context.Context, sent, stored Batch) (Likeness, error) {
	if sent.LastOffsetDelta() != stored.LastOffsetDelta() {
		return OtherRecords, nil
	}
	if sent.Compression() == stored.Compression() && bytes.Equal(sent.Payload(), stored.Payload()) {
		return SameRecords, nil
	}
	likeness, err := compareWith(ctx, sent, stored, normalBatchSemaphore, (*workspace).openInMemory)
	if errors.Is(err, ErrTooLarge) {
		likeness, err = compareWith(ctx, sent, stored, hugeBatchSemaphore, (*workspace).openAsStream)
	}
	if err != nil {
		return Undecided, ctx.Err()
	}
	return likeness, nil
}

// compareWith takes one slot for both batches. Callers that each held one and waited for a second could deadlock.
func compareWith(
	ctx context.Context, sent, stored Batch, slots chan struct{}, open func(*workspace, Batch) (io.ReadCloser, error),
) (Likeness, error) {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return Undecided, ctx.Err()
	}
	var streams [2]*recordStream
	for i, b := range []Batch{sent, stored} {
		w := workspaces.Get().(*workspace)
		defer w.returnToPool()
		r, err := open(w, b)
		if err != nil {
			return Undecided, err
		}
		defer r.Close()
		streams[i] = &recordStream{
			r:        bufio.NewReaderSize(cancellableReader{ctx, r}, streamBufferBytes),
			bytesMax: streamedBatchBytesMax,
		}
	}
	return recordPair{sent: streams[0], stored: streams[1]}.compare(sent.RecordCount(), stored.RecordCount())
}

func (w *workspace) openInMemory(b Batch) (io.ReadCloser, error) {
	records, _, err := w.records(b, workspaceBytesMax)
	return io.NopCloser(bytes.NewReader(records)), err
}

func (w *workspace) openAsStream(b Batch) (io.ReadCloser, error) {
	if b.Compression() == None {
		return w.openInMemory(b)
	}
	return w.reader(b.Compression(), b.Payload())
}

// cancellableReader fails once its context has ended.
type cancellableReader struct {
	ctx context.Context
	r   io.Reader
}

func (c cancellableReader) Read(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(p)
}

// recordPair reads the records of two batches side by side. It holds no whole record in memory.
type recordPair struct{ sent, stored *recordStream }

func (p recordPair) broken() bool { return p.sent.broken || p.stored.broken }

func (p recordPair) compare(sentCount, storedCount int32) (Likeness, error) {
	var index int32 // of the next sent record, which is also its offset delta
	for range storedCount {
		for kept := p.stored.skipToKey(); index < kept && !p.broken(); index++ {
			p.sent.next() // compaction has removed its counterpart
		}
		p.sent.skipToKey()
		index++
		same := p.sameRecord()
		if p.broken() {
			return Undecided, errors.Join(ErrBadRecord, p.sent.readErr, p.stored.readErr)
		}
		if !same {
			return OtherRecords, nil
		}
	}
	if storedCount < sentCount {
		return Undecided, nil
	}
	return SameRecords, nil
}

// sameRecord reads a key, a value and headers from both streams, up to the first difference.
func (p recordPair) sameRecord() bool {
	if sameKey := p.sameField(); !sameKey || !p.sameField() {
		return false
	}
	headers := p.sent.varint()
	if headers != p.stored.varint() {
		return false
	}
	for range 2 * int64(headers) { // each has a name and a value
		if !p.sameField() {
			return false
		}
	}
	return true
}

// sameField reads one field from both streams. Null differs from empty.
func (p recordPair) sameField() bool {
	left := int(max(p.sent.varint(), -1))
	if left != int(max(p.stored.varint(), -1)) {
		return false
	}
	for left > 0 && !p.broken() {
		n := min(left, streamBufferBytes)
		if !bytes.Equal(p.sent.peekExactly(n), p.stored.peekExactly(n)) {
			return false
		}
		p.sent.skip(n)
		p.stored.skip(n)
		left -= n
	}
	return !p.broken()
}

// skipToKey reads the fields before a record's key, and returns its offset delta.
func (s *recordStream) skipToKey() int32 {
	s.varint() // the length
	s.skip(1)  // attributes
	_, n := varlong(s.peek(), 0)
	s.skip(n)
	return s.varint()
}

// peekExactly marks the stream as broken if it lacks n more bytes.
func (s *recordStream) peekExactly(n int) []byte {
	p, err := s.r.Peek(n)
	s.recordReadError(err)
	s.broken = s.broken || err != nil
	return p
}
