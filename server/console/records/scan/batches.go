package scan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
)

var errTooLarge = fmt.Errorf("it decompresses to more than %d MiB; `strandline consume` prints it", BatchBytesMax>>20)

// batch is a fetched record batch. hidden is set for control, empty and aborted batches, which the scan does not show.
type batch struct {
	recordbatch.Batch
	first, next int64
	hidden      bool
}

// batchesOf returns the whole batches of an answer. Only the answer to a read_committed
// Fetch lists aborted transactions.
func batchesOf(answer *kmsg.FetchResponseTopicPartition) (batches []batch, err error) {
	aborted := answer.AbortedTransactions
	slices.SortFunc(aborted, func(a, b kmsg.FetchResponseTopicPartitionAbortedTransaction) int {
		return cmp.Compare(a.FirstOffset, b.FirstOffset)
	})
	aborting := map[int64]bool{}
	for rest := answer.RecordBatches; ; {
		var b recordbatch.Batch
		if b, rest, err = recordbatch.First(rest); errors.Is(err, recordbatch.ErrTruncated) {
			return batches, nil
		} else if err != nil {
			return nil, err
		}
		for ; len(aborted) > 0 && aborted[0].FirstOffset <= int64(b.LastOffset()); aborted = aborted[1:] {
			aborting[aborted[0].ProducerID] = true
		}
		producer := int64(b.ProducerID())
		if marker, ok, _ := b.Marker(); ok && marker.Type == recordbatch.ControlAbort {
			delete(aborting, producer)
		}
		hidden := b.IsControl() || b.RecordCount() == 0 || (b.IsTransactional() && aborting[producer])
		batches = append(batches, batch{b, int64(b.BaseOffset()), int64(b.NextOffset()), hidden})
	}
}

// scanResponse scans one partition's fetched batches, as far as the page needs them.
func (s *scanner) scanResponse(ctx context.Context, r *partitionReader, answer *kmsg.FetchResponseTopicPartition) {
	batches, err := batchesOf(answer)
	if r.Err = cmp.Or(kerr.ErrorForCode(answer.ErrorCode), err); r.Err != nil {
		if errors.Is(r.Err, kerr.OffsetOutOfRange) && answer.LogStartOffset > r.Start { // retention has overtaken the scan
			r.Err, r.Start = nil, min(answer.LogStartOffset, r.End)
			r.from, r.at = max(r.from, r.Start), max(r.at, r.Start)
		}
		return
	}
	s.bytes += int64(len(answer.RecordBatches))
	r.bytes = min(2*r.bytes, partitionBytesMax)
	if len(batches) == 0 {
		return
	}
	offset := s.fetchOffset(r)
	if s.Backward {
		if !r.adjustBackwardFetchWindow(batches, len(answer.RecordBatches)) {
			return
		}
		slices.Reverse(batches)
	}
	for _, b := range batches {
		if s.Backward && b.first >= r.at {
			continue
		}
		if !s.needsFetch(r) || ctx.Err() != nil {
			return
		}
		if !b.hidden {
			s.scanBatch(r, b)
		}
		s.moved = true
		if r.dropped {
			return
		}
		r.at = min(b.next, r.End)
		if s.Backward {
			r.at = max(b.first, r.Start)
		}
		// Check the byte budget only after a compressed batch: fetched bytes were counted above, so only decompression adds
		// more.
		if b.Compression() != recordbatch.None && s.bytes >= s.Bytes {
			return
		}
	}
	if s.Backward && !r.dropped {
		// Skip the offset gap before the first batch, but do not count that as progress: if the scan stopped here, the next
		// page would start over with a small fetch range.
		r.at = min(r.at, offset)
	}
}

// scanBatch adds the batch's matching records to the result page for as long as they fit.
func (s *scanner) scanBatch(r *partitionReader, b batch) {
	first, next := max(b.first, r.at), min(b.next, r.End)
	if s.Backward {
		first, next = max(b.first, r.Start), min(b.next, r.at)
	}
	if first >= next {
		return
	}
	matches, err := s.matchingRecords(b, first, next)
	if errors.Is(err, recordbatch.ErrTooLarge) {
		err = errTooLarge
	}
	if err != nil {
		if s.admitRecord(r, b.MaxTimestamp(), first, next-1) {
			s.add(r, Record{Offset: first, Last: next - 1, Timestamp: b.MaxTimestamp(), Err: err})
		}
		return
	}
	for _, v := range matches {
		if !s.admitRecord(r, v.Timestamp, int64(v.Offset), int64(v.Offset)) {
			return
		}
		record := s.Keep.copyRecord(v)
		record.Codec, record.Transactional = b.Compression(), b.IsTransactional()
		s.add(r, record)
	}
	r.rank = max(r.rank, s.sortKeyForDirection(b.MaxTimestamp()))
}

// admitRecord computes the sort key of r's next record, and reports whether the record fits into the page.
func (s *scanner) admitRecord(r *partitionReader, timestamp, firstOffset, lastOffset int64) bool {
	r.rank = max(r.rank, s.sortKeyForDirection(timestamp))
	if !s.pageHasRoomFor(r) {
		s.deferToNextPage(r, firstOffset, lastOffset)
	}
	return !r.dropped
}

// matchingRecords returns the records of b in the offset range [first, next) that pass the filter, in scan order. It
// may omit further matches once it has more records than fit on a page.
func (s *scanner) matchingRecords(b batch, first, next int64) (views []recordbatch.RecordView, err error) {
	if err := b.Verify(); err != nil {
		return nil, err
	}
	enough, size := s.Count+1, 0
	defer func() { s.bytes += int64(max(0, size-b.Bytes())) }()
	for v, err := range s.decoder.Views(b.Batch) {
		if errors.Is(err, recordbatch.ErrTooLarge) {
			size = BatchBytesMax
		}
		if err != nil {
			return nil, err
		}
		size += v.Bytes
		inRange := int64(v.Offset) >= first && int64(v.Offset) < next
		pageComplete := !s.Backward && len(views) == enough
		if !inRange || pageComplete {
			continue
		}
		if s.Filter != nil && !s.Filter(v) {
			continue
		}
		if len(views) == 2*enough {
			views = slices.Delete(views, 0, enough)
		}
		views = append(views, v)
	}
	if s.Backward {
		slices.Reverse(views)
	}
	return views, nil
}
