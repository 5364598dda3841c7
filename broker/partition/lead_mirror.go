package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"strandline/broker/load"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

const (
	// mirroredBatchBytesMax is the size of the largest batch that a mirror copies. max.message.bytes does not apply,
	// because it may have been higher when the source accepted the batch.
	mirroredBatchBytesMax = 100 << 20
	// mirroredOffsetMax bounds a source's offsets, so that sums of offsets cannot overflow.
	mirroredOffsetMax = 1 << 62
)

// MirrorWriter appends the batches of another cluster, the source, to a partition of a mirror topic.
//
// A writer is valid for one unbroken leadership. After an election or the topic's promotion, its methods fail with
// ErrNotLeader. They may be called from several goroutines at once.
type MirrorWriter struct {
	p          *Partition
	firstEpoch cluster.LeaderEpoch
	recentEnds recentEnds
	// restartAt is the highest offset at which this writer began to restart the log; under p.writeMu.
	restartAt cluster.Offset
}

// MirrorWriter returns a writer for the present leadership. It fails with ErrNotLeader unless this replica leads a
// mirror topic.
func (p *Partition) MirrorWriter() (*MirrorWriter, error) {
	w := &MirrorWriter{p: p, firstEpoch: p.role.Load().firstEpoch}
	if err := w.Err(); err != nil {
		return nil, err
	}
	return w, nil
}

// Err returns nil while the writer is valid.
func (w *MirrorWriter) Err() error {
	_, err := w.role()
	return err
}

func (w *MirrorWriter) role() (*role, error) {
	r, err := w.p.requireLeader(cluster.NoLeaderEpoch)
	if err == nil && (!r.Mirror || r.firstEpoch != w.firstEpoch) {
		return nil, w.p.wrap(ErrNotLeader, nil)
	}
	return r, err
}

// Ready returns nil if more batches should be fetched, and otherwise the reason to pause. Pausing keeps a backlog from
// shrinking the ISR or filling the disk. A Waiter is woken when ErrMirrorBacklog may have ended.
func (w *MirrorWriter) Ready() error {
	p := w.p
	r, err := w.role()
	if err != nil {
		return err
	}
	if err := p.checkAppendAllowed(AppendRequest{RequiredAcks: -1}, r, p.settings.Load()); err != nil {
		return err
	}
	if p.cfg.DiskLow != nil && p.cfg.DiskLow() {
		return p.wrap(ErrDiskFull, errNearReserve)
	}
	if p.hasBacklog(&w.recentEnds) {
		return ErrMirrorBacklog
	}
	return nil
}

var errNearReserve = errors.New("free disk space is close to disk.reserved.bytes")

// Append appends the batches of a source's fetch response at their own offsets (mirror M1), and returns their size. It
// changes records in place and does not retain it. It skips batches below the log end offset, and an incomplete last
// batch. If a batch is invalid, Append stores those before it and returns that batch's error.
func (w *MirrorWriter) Append(records []byte) (bytes int, err error) {
	p := w.p
	records, invalid := p.prepareMirrored(records)
	p.lockForAppend()
	defer p.unlockAfterAppend()
	r, err := w.role()
	if err != nil {
		return 0, err
	}
	if records, err = w.cutAtLogEnd(records); err != nil || len(records) == 0 {
		return 0, cmp.Or(err, invalid)
	}
	req, settings := AppendRequest{Records: records}, p.settings.Load()
	if err := p.checkAppendAllowed(req, r, settings); err != nil {
		return 0, err
	}
	for b := recordbatch.Batch(records); len(b) > 0; b = b[b.Bytes():] {
		b.SetPartitionLeaderEpoch(r.LeaderEpoch)
	}
	rolled, err := p.log.raw().AppendAcrossSegments(records)
	p.afterAppend(req, AppendResult{}, rolled, settings) // a failed append may have stored some batches
	if err != nil {
		return 0, p.handleLogError(err)
	}
	p.traffic.In.Add(int64(len(records)))
	p.traffic.Load.Add(load.Written, len(records))
	p.recordEnd(&w.recentEnds)
	return len(records), invalid
}

// prepareMirrored returns the leading valid batches, with their producer ids marked as mirrored (mirror M3), and the
// error of the first invalid batch.
func (p *Partition) prepareMirrored(records []byte) ([]byte, error) {
	for rest, next := records, cluster.Offset(0); ; {
		valid := records[:len(records)-len(rest)]
		if size, _ := recordbatch.PeekSize(rest); size > mirroredBatchBytesMax {
			return valid, fmt.Errorf("%s: %w: %d bytes, a mirror copies at most %d",
				p.name, ErrMessageTooLarge, size, mirroredBatchBytesMax)
		}
		b, more, err := recordbatch.First(rest)
		if errors.Is(err, recordbatch.ErrTruncated) {
			return valid, nil
		}
		if err != nil {
			return valid, mapBatchError(p.name, err)
		}
		if err = b.VerifyCopied(); err == nil && (b.BaseOffset() < next || b.BaseOffset() > mirroredOffsetMax) {
			err = errors.New("the offset is out of order or out of range")
		}
		if err != nil {
			return valid, p.wrap(ErrCorruptBatch, fmt.Errorf("at offset %d: %w", b.BaseOffset(), err))
		}
		if b.HasProducerID() {
			b.SetProducerID(b.ProducerID() | producerstate.MirroredBit)
		}
		rest, next = more, b.NextOffset()
	}
}

// cutAtLogEnd removes what lies below the log end offset from valid batches; writeMu is held.
func (w *MirrorWriter) cutAtLogEnd(records []byte) ([]byte, error) {
	p, end := w.p, w.p.log.EndOffset()
	if start := w.promisedLogStart(); start > end {
		return nil, fmt.Errorf("%s: %w: the log has yet to restart at offset %d", p.name, ErrOffsetOutOfRange, start)
	}
	for len(records) > 0 {
		b, rest, _ := recordbatch.First(records)
		switch {
		case b.NextOffset() <= end:
			records = rest
		case b.BaseOffset() >= end:
			return records, nil
		case p.log.StartOffset() < end:
			return nil, fmt.Errorf("%s: %w: offsets %d to %d, log end offset %d",
				p.name, ErrMirrorOverlap, b.BaseOffset(), b.LastOffset(), end)
		default:
			// The source has deleted the first records of this batch. The followers and the tier expect a batch to begin
			// here.
			suffix, err := b.Suffix(end)
			if err != nil {
				return nil, p.wrap(ErrCorruptBatch, err)
			}
			return append(suffix, rest...), nil
		}
	}
	return nil, nil
}

// promisedLogStart returns the highest log start offset that the catalog has, or may get from a request whose outcome
// is unknown; writeMu is held.
func (w *MirrorWriter) promisedLogStart() cluster.Offset {
	return max(w.restartAt, w.p.catalogLogStartOffset())
}

// FollowLogStart durably raises the log start offset to the source's, but at most to the high watermark (mirror M6). If
// sourceStart is past the log's end, it instead empties the log, restarts it there, and returns how many offsets were
// never copied. It may wait for the disk or the controller.
func (w *MirrorWriter) FollowLogStart(ctx context.Context, sourceStart cluster.Offset) (skipped int64, err error) {
	p := w.p
	r, err := w.role()
	if err != nil || sourceStart <= p.log.StartOffset() {
		return 0, err
	}
	if sourceStart > mirroredOffsetMax {
		return 0, fmt.Errorf("%s: %w: the source's log starts at %d", p.name, ErrOffsetOutOfRange, sourceStart)
	}
	if err := p.CheckWritable(); err != nil {
		return 0, err
	}
	p.writeMu.Lock()
	start, end := max(sourceStart, w.promisedLogStart()), p.log.EndOffset()
	if start > end {
		w.restartAt = start
	}
	p.writeMu.Unlock()
	if start <= end {
		_, err := p.advanceLogStart(ctx, r, min(start, p.HighWatermark()))
		return 0, err
	}
	if p.tiered() {
		if _, err := p.cfg.Keeper.Advance(ctx, p.cfg.TopicPartition, r.LeaderEpoch, start, start); err != nil {
			return 0, fmt.Errorf("%s: keep log start %d: %w", p.name, start, err)
		}
	}
	err = p.changeLogAndCheckpoint(w.Err, func() error {
		if start <= p.log.EndOffset() {
			return nil
		}
		if err := p.resetLogAndStartOffset(start); err != nil {
			return err
		}
		p.log.AssignEpoch(p.role.Load().LeaderEpoch)
		skipped = int64(start - end)
		return nil
	})
	return skipped, err
}

// LogStartConfirmed reports whether any future leader will know the log start offset (P9).
func (w *MirrorWriter) LogStartConfirmed() bool { return w.p.tiered() || w.p.followersHaveLogStart() }

// LastBatch returns a copy of the last batch that still has records, committed or not, or nil if there is none. It may
// read the object store.
func (w *MirrorWriter) LastBatch(ctx context.Context) (last recordbatch.Batch, err error) {
	// Try the last offset first. If compaction has emptied that batch, continue with a binary search.
	low, high := w.p.log.StartOffset(), w.p.log.EndOffset()
	for at := high - 1; low < high; at = low + (high-low)/2 {
		switch b, err := w.firstBatchWithRecords(ctx, at, high); {
		case err != nil:
			return nil, err
		case b == nil:
			high = at
		default:
			last, low = b, b.NextOffset()
		}
	}
	return last, w.Err()
}

// firstBatchWithRecords returns the first batch that has records and holds or follows from. It gives up at the offset
// to.
func (w *MirrorWriter) firstBatchWithRecords(ctx context.Context, from, to cluster.Offset) (recordbatch.Batch, error) {
	for from < to {
		data, err := w.ReadBatches(ctx, from, 1)
		if err != nil || len(data) == 0 {
			return nil, err
		}
		b, _, err := recordbatch.First(data)
		if err != nil || b.RecordCount() > 0 {
			return b, err
		}
		from = b.NextOffset()
	}
	return nil, nil
}

// ReadBatches returns a copy of the batches that hold or follow from, committed or not. It returns at least one, except
// at the log's end. It may read the object store.
func (w *MirrorWriter) ReadBatches(ctx context.Context, from cluster.Offset, maxBytes int) ([]byte, error) {
	result, err := w.p.ReadRemote(ctx, ReadRequest{
		Offset:             from,
		MaxBytes:           maxBytes,
		MinOneBatch:        true,
		Replica:            w.p.cfg.Self,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
	})
	if err != nil {
		return nil, err
	}
	return result.CopyAndRelease()
}

// OpenTxns returns the transactions without a marker, oldest first.
func (w *MirrorWriter) OpenTxns() []producerstate.OpenTxn {
	w.p.writeMu.Lock()
	defer w.p.writeMu.Unlock()
	return w.p.log.Producers().OpenTxns()
}
