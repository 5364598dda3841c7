package api

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/background"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// Memory limits for down-converting records for Fetch v0-v1 (message format v0) and v2-v3 (format v1): per response,
// and in total for all responses being built or sent.
const (
	convertedResponseBytesMax = 8 << 20
	convertedTotalBytesMax    = 64 << 20
)

// LimitConvertedBytes names the memory limit of down-conversion, for LimitHit.
const LimitConvertedBytes = "converted_bytes"

// downConverter holds the shared limits and buffers for converting fetches to message formats v0 and v1.
type downConverter struct {
	bytes    *semaphore.Weighted
	pool     disk.MemoryPool // reports a shortage of bytes
	slots    chan struct{}   // semaphore for concurrent conversions
	rotation atomic.Uint32   // rotates the partition that is converted first
	tools    sync.Pool       // holds *downConvertBuffers
}

type downConvertBuffers struct {
	downgrader recordbatch.Downgrader
	reader     *bufio.Reader
	batch      []byte
	stopped    bool // the last conversion left records out
}

func newDownConverter() *downConverter {
	return &downConverter{
		bytes: semaphore.NewWeighted(convertedTotalBytesMax),
		pool:  disk.MemoryPool{Name: "records converted for old clients"},
		slots: make(chan struct{}, background.Processors()),
		tools: sync.Pool{New: func() any { return &downConvertBuffers{reader: bufio.NewReaderSize(nil, 64<<10)} }},
	}
}

// reserve takes n bytes of the conversion memory. It returns false if ctx ends first.
func (d *downConverter) reserve(ctx context.Context, n int64) bool {
	if d.bytes.TryAcquire(n) {
		return true
	}
	d.pool.BeginWait()
	defer d.pool.EndWait()
	return d.bytes.Acquire(ctx, n) == nil
}

// legacyMessageFormat reports whether the response needs message format v0 or v1, and returns that magic byte.
func (f *fetchState) legacyMessageFormat() (magic int8, old bool) {
	switch {
	case f.req.Version < 2:
		return 0, true
	case f.req.Version < 4:
		return 1, true
	}
	return 2, false
}

// downConvert converts the fetched batches within the request's and the broker's
// limits. Partitions take turns to be first, so a busy one cannot starve the
// others. A limit smaller than one message must not stall a client. Up to version
// 2 every partition therefore yields at least one message; in version 3 the first
// partition with data does.
func (f *fetchState) downConvert(ctx context.Context) {
	d := f.h.downConverter
	room := 0
	for i := range f.parts {
		if f.parts[i].result.Bytes > 0 {
			room = min(room+max(f.parts[i].maxBytes, 1), f.maxBytes, convertedResponseBytesMax)
		}
	}
	f.bytes = 0
	if room == 0 || ctx.Err() != nil {
		f.dropAllRecords()
		return
	}
	wait, cancel := context.WithDeadline(ctx, laterTime(f.deadline, time.Now().Add(remoteCacheWait)))
	defer cancel()
	if !d.reserve(wait, int64(room)) {
		f.h.cfg.LimitHit(LimitConvertedBytes)
		f.dropAllRecords()
		return
	}
	left := &memoryReservation{d, int64(room)}
	defer left.release()
	select {
	case d.slots <- struct{}{}:
		defer func() { <-d.slots }()
	case <-ctx.Done():
		return
	}
	defer f.call.Quota.MeasureWork().End()
	tools := d.tools.Get().(*downConvertBuffers)
	defer tools.returnToPool(d)
	first := int(d.rotation.Add(1) % uint32(len(f.parts)))
	for i := range f.parts {
		p := &f.parts[(first+i)%len(f.parts)]
		if p.result.Bytes == 0 {
			continue
		}
		set, err := f.downConvertPartition(ctx, tools, p, min(p.maxBytes, room-f.bytes))
		p.result.Release()
		p.result.Bytes = len(set)
		p.result.More = p.result.More || tools.stopped
		if err != nil {
			p.code = f.readErrorCode(p, err)
			f.failed = true
		}
		if len(set) > 0 {
			p.result.Regions = []disk.Region{left.wrapInRegion(set)}
			f.bytes += len(set)
		}
	}
}

func laterTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (f *fetchState) dropAllRecords() {
	for i := range f.parts {
		f.parts[i].result.Release()
		f.parts[i].result.Bytes = 0
	}
}

// downConvertPartition converts up to maxBytes of one partition's batches. If the old formats can represent none of the
// records, as with transaction markers, it reads further batches, because an old client cannot skip them itself.
func (f *fetchState) downConvertPartition(
	ctx context.Context, t *downConvertBuffers, p *fetchPartition, maxBytes int,
) ([]byte, error) {
	magic, _ := f.legacyMessageFormat()
	one := (f.req.Version < 3 && f.bytes < convertedResponseBytesMax) || f.bytes == 0
	read := p.read
	for {
		set, err := t.convert(p.result.Regions, magic, read.Offset, maxBytes, one, f.h.cfg.Conversions)
		next := p.result.NextOffset
		if err != nil || len(set) > 0 || t.stopped || next <= read.Offset || next >= p.result.HighWatermark {
			return set, err
		}
		read.Offset = next
		read.MaxBytes = max(p.maxBytes, t.reader.Size())
		read.MinOneBatch = true
		p.result.Release()
		more, err := p.partition.ReadRemote(ctx, read)
		if err != nil {
			return nil, err
		}
		p.result = more
	}
}

// convert down-converts the batches in the regions. It sets dcb.stopped if they exceed maxBytes, or if a later one
// cannot be converted.
func (dcb *downConvertBuffers) convert(
	regions []disk.Region,
	magic int8,
	from cluster.Offset,
	maxBytes int,
	minOneMessage bool,
	count *RecordConversionCounts,
) (messageSet []byte, err error) {
	dcb.reader.Reset(&regionReader{regions: regions})
	dcb.stopped = false
	for !dcb.stopped {
		b, err := dcb.readNextBatch()
		if errors.Is(err, io.EOF) {
			return messageSet, nil
		}
		if err != nil {
			return messageSet, err
		}
		var done recordbatch.DowngradeResult
		messageSet, done, err = dcb.downgrader.Append(messageSet, b, magic, from, maxBytes-len(messageSet),
			minOneMessage && len(messageSet) == 0)
		if err != nil {
			if len(messageSet) > 0 {
				dcb.stopped = true
				return messageSet, nil // the next fetch reports the error
			}
			return nil, err
		}
		count.add(conversionToLegacyFormat, done.Messages)
		dcb.stopped = done.Full
	}
	return messageSet, nil
}

// readNextBatch reads the next batch, or returns io.EOF.
func (dcb *downConvertBuffers) readNextBatch() (recordbatch.Batch, error) {
	head, err := dcb.reader.Peek(recordbatch.PrefixBytes)
	if err != nil {
		return nil, err
	}
	size, err := recordbatch.PeekSize(head)
	if err != nil {
		return nil, err
	}
	if cap(dcb.batch) < size {
		dcb.batch = make([]byte, size)
	}
	dcb.batch = dcb.batch[:size]
	if _, err := io.ReadFull(dcb.reader, dcb.batch); err != nil {
		return nil, err
	}
	b, _, err := recordbatch.First(dcb.batch)
	return b, err
}

func (dcb *downConvertBuffers) returnToPool(d *downConverter) {
	dcb.reader.Reset(nil)
	if cap(dcb.batch) > convertedResponseBytesMax {
		dcb.batch = nil
	}
	d.tools.Put(dcb)
}

// regionReader reads regions one after the other.
type regionReader struct {
	regions []disk.Region
	at      int64 // read position in regions[0]
}

func (r *regionReader) Read(b []byte) (int, error) {
	for len(r.regions) > 0 {
		if r.at < r.regions[0].Bytes {
			n, err := r.regions[0].ReadAt(b, r.at)
			r.at += int64(n)
			if n > 0 {
				return n, nil
			}
			return 0, fmt.Errorf("%w: %w", partition.ErrStorage, err)
		}
		r.regions, r.at = r.regions[1:], 0
	}
	return 0, io.EOF
}

// memoryReservation is one response's remaining share of the conversion memory.
type memoryReservation struct {
	from *downConverter
	left int64
}

// wrapInRegion wraps b in a region. Its last release returns the memory to the budget.
func (r *memoryReservation) wrapInRegion(b []byte) disk.Region {
	share := min(int64(len(b)), r.left)
	r.left -= share
	return r.from.pool.Region(b, func() { r.from.bytes.Release(share) })
}

func (r *memoryReservation) release() { r.from.bytes.Release(r.left) }
