package cleaner

import (
	"errors"
	"fmt"
	"slices"

	"strandline/broker/storage/keyindex"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/background"
	"strandline/internal/cluster"
)

// rewriter writes the compacted replacement of a run of adjacent segments.
type rewriter struct {
	*pass
	run   SegmentRun
	bound cluster.Offset // where the pass ends; the batch that ends there is kept even if empty
	rw    *locallog.Rewrite

	dead      *keyindex.DeadCursor
	producers map[cluster.ProducerID]producerstate.Entry
	aborted   abortedTxns
	txns      *txnTracker
	forget    *keyindex.KeyRemoval
	decoder   recordbatch.Decoder

	// Buffered output: batches, their filter results, and the aborted transactions
	// whose markers are among them.
	out     []byte
	pending []recordbatch.FilterResult
	aborts  []producerstate.AbortedTxn

	tallies  []*keyindex.SegmentCounter // one for each new segment
	removed  cluster.Offset             // one past the highest tombstone or marker that is left out
	dropped  int64                      // number of records removed
	changed  bool
	unsynced int
}

// rewrite rewrites one run of segments and installs the result.
func (p *pass) rewrite(run SegmentRun, cleanableEnd cluster.Offset, txns *txnTracker) error {
	if err := txns.advanceTo(run.First); err != nil {
		return err
	}
	r := &rewriter{pass: p, run: run, bound: cleanableEnd, txns: txns, forget: p.index.BeginKeyRemoval()}
	var err error
	if r.producers, err = p.src.LastWriteByProducer(); err != nil {
		return err
	}
	var before []locallog.SegmentInfo
	err = p.withLog(func(l *locallog.Log) error {
		txns, err := l.CheckedAbortedTxns(max(run.First, l.StartOffset()), run.Next)
		if err != nil {
			return err
		}
		r.aborted = newAbortedTxns(txns)
		for _, s := range l.Segments() {
			if s.Base >= run.First && s.Base < run.Next {
				before = append(before, s)
			}
		}
		r.rw, err = l.BeginRewrite(run.First, run.Next)
		return err
	})
	if r.rw == nil {
		return err
	}
	if err == nil {
		err = r.copyLiveRecords()
	}
	txns.at = run.Next
	if err != nil {
		txns.rewind() // the tracker missed some batches of these segments
	}
	if err == nil && (r.changed || len(before) > 1) {
		r.rw.RelyOn(p.index.Position().Offset)
		if err = wrapInterrupted(p.src.Install(r.rw, r.removed)); err == nil {
			return r.storeNewSegmentCounts(before)
		}
	}
	abort := func(*locallog.Log) error { return r.rw.Abort() }
	if _, e := p.src.Step(abort); e != nil && err == nil {
		err = e
	}
	if err != nil {
		return err
	}
	return r.markSegmentCompacted()
}

// copyLiveRecords copies the run's surviving records.
func (r *rewriter) copyLiveRecords() error {
	r.dead = r.index.DeadCursor(r.run.First, r.run.Next)
	defer r.dead.Close()
	r.tallies = []*keyindex.SegmentCounter{keyindex.NewSegmentCounter(r.run.First)}
	if err := r.eachBatch(r.run.First, r.run.Next, r.filterBatch); err != nil {
		return err
	}
	return r.flush()
}

// filterBatch appends a batch's surviving records to out.
func (r *rewriter) filterBatch(b recordbatch.Batch) error {
	background.Yield()
	at := len(r.out)
	var f recordbatch.FilterResult
	var err error
	if b.IsControl() {
		f, err = r.filterControlBatch(b)
	} else {
		f, err = r.filterDataBatch(b)
	}
	if err != nil {
		return fmt.Errorf("batch at offset %d: %w", b.BaseOffset(), err)
	}
	if len(r.out) == at && r.keepsEmptyBatch(b) {
		r.out = b.AppendWithoutRecords(r.out)
	}
	r.dropped += int64(f.Dropped)
	r.changed = r.changed || f.Dropped > 0 || f.Stamped || len(r.out)-at != len(b)
	if len(r.out) > at {
		r.pending = append(r.pending, f)
	}
	if len(r.out) < r.c.StepBytes {
		return nil
	}
	return r.flush()
}

func (r *rewriter) filterDataBatch(b recordbatch.Batch) (f recordbatch.FilterResult, err error) {
	if b.IsTransactional() {
		r.txns.observeBatch(b.ProducerID(), false)
	}
	filter := recordbatch.Filter{}
	if b.NextOffset() <= r.run.TombstonesBelow {
		filter.DeleteHorizon = r.deleteHorizon()
	}
	expired := r.deleteHorizonPassed(b)
	var failed error
	filter.Keep = func(k recordbatch.KeyedRecord) bool {
		dead, err := r.dead.Has(k.Offset)
		if err != nil {
			failed = err
		}
		if dead || k.Key == nil {
			return false
		}
		// The delete horizon alone is not enough. From TombstonesBelow on, an earlier segment may still have the key's
		// older value, which would come back.
		if k.Tombstone && expired && k.Offset < r.run.TombstonesBelow {
			r.removed = max(r.removed, k.Offset+1)
			if err := r.forget.AddKey(k.Key); err != nil {
				failed = err
			}
			return false
		}
		return true
	}
	r.out, f, err = r.decoder.AppendFiltered(r.out, b, filter)
	return f, errors.Join(err, failed)
}

// filterControlBatch keeps a marker until its transaction's batches are all removed and the
// marker's delete horizon has passed. Another replica may have uploaded those batches, so the marker also stays until
// it is uploaded.
func (r *rewriter) filterControlBatch(b recordbatch.Batch) (f recordbatch.FilterResult, err error) {
	needed := r.txns.observeBatch(b.ProducerID(), true) || b.NextOffset() > r.purgeableEnd
	if b.RecordCount() == 0 {
		return f, nil
	}
	if !needed && r.deleteHorizonPassed(b) {
		r.removed = max(r.removed, b.NextOffset())
		return recordbatch.FilterResult{Dropped: int(b.RecordCount())}, nil
	}
	filter := recordbatch.Filter{Keep: func(recordbatch.KeyedRecord) bool { return true }}
	if !needed {
		filter.DeleteHorizon = r.deleteHorizon()
	} else if t, ok := r.aborted.findByMarkerOffset(b.ProducerID(), b.BaseOffset()); ok {
		r.aborts = append(r.aborts, t)
	}
	r.out, f, err = r.decoder.AppendFiltered(r.out, b, filter)
	return f, err
}

// deleteHorizon returns the delete horizon to stamp on batches in this pass.
func (r *rewriter) deleteHorizon() int64 {
	if r.limits.DeleteRetention >= forever {
		return 0
	}
	return max(1, r.stamp.Add(r.limits.DeleteRetention).UnixMilli())
}

func (r *rewriter) deleteHorizonPassed(b recordbatch.Batch) bool {
	return b.HasDeleteHorizon() && b.FirstTimestamp() <= r.now.UnixMilli()
}

// keepsEmptyBatch reports whether a batch must be kept although all its records are
// removed. A producer's last batch preserves the sequence and epoch. The last batch of
// the compacted range preserves the end offset.
func (r *rewriter) keepsEmptyBatch(b recordbatch.Batch) bool {
	if b.NextOffset() == r.bound {
		return true
	}
	last, known := r.producers[b.ProducerID()]
	if !known || !b.HasProducerID() {
		return false
	}
	if last.LastOffset != cluster.NoOffset {
		return b.LastOffset() == last.LastOffset
	}
	return b.IsControl() && b.ProducerEpoch() == last.ProducerEpoch
}

// flush appends the buffered batches to the new segments.
func (r *rewriter) flush() error {
	if len(r.out) == 0 {
		return nil
	}
	files := r.rw.SegmentCount()
	if err := r.rw.Append(r.out); err != nil {
		return err
	}
	for _, t := range r.aborts {
		r.rw.AddAborted(t)
	}
	rest := r.out
	for i, f := range r.pending {
		b, more, err := recordbatch.First(rest)
		if err != nil {
			return err
		}
		if i == 0 && r.rw.SegmentCount() > files {
			r.tallies = append(r.tallies, keyindex.NewSegmentCounter(b.BaseOffset()))
		}
		r.tallies[len(r.tallies)-1].Add(b, f)
		rest = more
	}
	bytes := len(r.out)
	r.result.BytesWritten += int64(bytes)
	r.out = r.out[:0]
	r.pending = r.pending[:0]
	r.aborts = r.aborts[:0]
	if r.unsynced += bytes; r.unsynced >= syncIntervalBytes {
		r.unsynced = 0
		if err := r.rw.SyncOutput(); err != nil {
			return err
		}
	}
	return r.c.Pace(r.ctx, bytes)
}

// storeNewSegmentCounts stores the new segments' counts in the index.
func (r *rewriter) storeNewSegmentCounts(oldSegments []locallog.SegmentInfo) error {
	var segments []keyindex.Segment
	for _, info := range r.rw.Segments() {
		i := slices.IndexFunc(r.tallies, func(t *keyindex.SegmentCounter) bool { return t.Base() == info.Base })
		if i < 0 {
			continue // the next pass makes the index anew
		}
		s := r.tallies[i].Segment()
		s.Next, s.Bytes = info.Next, info.Bytes
		s.CleanedThrough, s.FilteredAt = r.index.Position().Offset, r.filteredAt(s)
		segments = append(segments, s)
		r.result.BytesAfter += info.Bytes
	}
	for _, s := range oldSegments {
		r.result.BytesBefore += s.Bytes
	}
	r.result.RecordsRemoved += r.dropped
	r.result.SegmentsBefore += len(oldSegments)
	r.result.SegmentsAfter += len(segments)
	if err := r.index.ReplaceSegments(r.run.First, r.run.Next, segments); err != nil {
		return err
	}
	return r.forget.Commit()
}

// markSegmentCompacted records in the key index that filtering removed nothing from the segment.
func (r *rewriter) markSegmentCompacted() error {
	s, ok := r.index.Segment(r.run.First)
	if !ok {
		return nil
	}
	s.CleanedThrough, s.FilteredAt = r.index.Position().Offset, r.filteredAt(s)
	s.DeadRecords, s.DeadBytes = 0, 0
	return r.index.ReplaceSegments(r.run.First, r.run.Next, []keyindex.Segment{s})
}

// filteredAt returns the time of this rewrite, or 0 if it had to spare the segment's tombstones and markers. A pass
// after their upload then takes them up again.
func (r *rewriter) filteredAt(s keyindex.Segment) int64 {
	if s.Next > r.purgeableEnd {
		return 0
	}
	return r.now.UnixMilli()
}
