package queuecoord

import (
	"fmt"
	"io"
	"iter"
	"slices"
	"sort"

	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// windowBytes is how much is read at once to find the headers of small batches.
const windowBytes = 4 << 10

// page is the result of one log read, with the position of each batch. It owns its file regions.
type page struct {
	// OffsetRange covers the batches and the gaps between them.
	queue.Span
	read      partition.ReadResult
	committed bool
	// batches lists the batches that a consumer may read: no control, empty or aborted ones.
	batches []located
}

// located is a batch's offset range, and its byte position within a read's concatenated file regions.
type located struct {
	queue.Span
	at, bytes int64
	timestamp int64
}

func readRequest(from cluster.Offset, maxBytes int, committed bool) partition.ReadRequest {
	return partition.ReadRequest{
		Offset: from, MaxBytes: maxBytes, MinOneBatch: true, ReadCommitted: committed, AnyReplica: true, PastEnd: true,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch, LastFetchedEpoch: cluster.NoLeaderEpoch, Replica: cluster.NoBroker,
	}
}

// newPage reads the headers of a result's batches, until it has found enough records.
// It takes the result's regions, also if it fails.
func newPage(req partition.ReadRequest, read partition.ReadResult, enough int64) (*page, error) {
	p := &page{Span: queue.Span{First: req.Offset, End: req.Offset}, read: read, committed: req.ReadCommitted}
	var buffer [windowBytes]byte
	var window []byte
	for at, size := int64(0), int64(windowBytes); at < int64(read.Bytes); at += size {
		if enough <= 0 {
			return p, nil
		}
		if window = window[min(size, int64(len(window))):]; len(window) < recordbatch.HeaderBytes {
			if window = buffer[:recordbatch.HeaderBytes]; size < windowBytes/4 {
				window = buffer[:max(min(windowBytes, int64(read.Bytes)-at), recordbatch.HeaderBytes)]
			}
			if err := p.readAt(window, at); err != nil {
				p.release()
				return nil, err
			}
		}
		n, err := recordbatch.PeekBytes(window)
		if size = int64(n); err != nil || at+size > int64(read.Bytes) {
			p.release()
			return nil, fmt.Errorf("%w: the batch at offset %d has an impossible length", partition.ErrStorage, p.End)
		}
		header := recordbatch.Batch(window)
		p.End = max(p.End, header.NextOffset())
		if header.NextOffset() > p.First && !header.IsControl() && header.RecordCount() > 0 && !aborted(read.Aborted, header) {
			p.batches = append(p.batches, located{queue.Span{First: header.BaseOffset(), End: p.End}, at, size, header.MaxTimestamp()})
			enough -= int64(p.End - max(header.BaseOffset(), p.First))
		}
	}
	p.End = max(p.End, min(read.NextOffset, read.HighWatermark))
	return p, nil
}

func aborted(txns []producerstate.AbortedTxn, header recordbatch.Batch) bool {
	return header.IsTransactional() && slices.ContainsFunc(txns, func(t producerstate.AbortedTxn) bool {
		return t.ProducerID == header.ProducerID() && t.First <= header.BaseOffset() && header.BaseOffset() <= t.Last
	})
}

func (p *page) release() { p.read.Release() }

// pieces yields the parts of the regions that hold a range of bytes, without new references.
func (p *page) pieces(at, bytes int64) iter.Seq[disk.Region] {
	return func(yield func(disk.Region) bool) {
		for _, r := range p.read.Regions {
			if at >= r.Bytes {
				at -= r.Bytes
				continue
			}
			r.Position, r.Bytes = r.Position+at, min(r.Bytes-at, bytes)
			if at, bytes = 0, bytes-r.Bytes; !yield(r) || bytes == 0 {
				return
			}
		}
	}
}

func (p *page) readAt(dst []byte, at int64) error {
	for r := range p.pieces(at, int64(len(dst))) {
		if n, err := r.ReadAt(dst[:r.Bytes], 0); int64(n) < r.Bytes {
			return fmt.Errorf("%w: %w", partition.ErrStorage, err)
		}
		dst = dst[r.Bytes:]
	}
	if len(dst) > 0 {
		return fmt.Errorf("%w: %w", partition.ErrStorage, io.ErrUnexpectedEOF)
	}
	return nil
}

// from returns the batches that end after an offset.
func (p *page) from(o cluster.Offset) []located {
	return p.batches[sort.Search(len(p.batches), func(i int) bool { return p.batches[i].End > o }):]
}

// offer lists the batches from an offset on that fit a fetch.
func (p *page) offer(from cluster.Offset, want Want) queue.Offer {
	o := queue.Offer{Span: queue.Span{First: from, End: p.End}, MaxRecords: want.Records, Exact: want.Exact, Accompanied: want.accompanied}
	records, bytes := want.Records, int64(want.Bytes)
	for i, b := range p.from(from) {
		if bytes -= b.bytes; records <= 0 || bytes < 0 && (i > 0 || !want.MinOneBatch) {
			o.End = max(b.First, from)
			break
		}
		records -= int64(b.End - max(b.First, from))
		o.Batches = append(o.Batches, b.Span)
	}
	return o
}

// cut returns the batches that hold the deliveries, with new references to their file regions.
func (p *page) cut(deliveries []queue.Delivery) (got Records) {
	got.Deliveries, got.Tier = deliveries, p.read.Tier
	var at, bytes int64
	flush := func() {
		for r := range p.pieces(at, bytes) {
			if r.Bytes > 0 && r.Handle.Acquire() {
				got.Regions, got.Bytes = append(got.Regions, r), got.Bytes+int(r.Bytes)
			}
		}
	}
	for _, b := range p.from(deliveries[0].First) {
		for len(deliveries) > 0 && deliveries[0].End <= b.First {
			deliveries = deliveries[1:]
		}
		if len(deliveries) == 0 {
			break
		}
		if deliveries[0].First >= b.End {
			continue
		}
		if b.at != at+bytes {
			flush()
			at, bytes = b.at, 0
		}
		bytes += b.bytes
	}
	flush()
	return got
}
