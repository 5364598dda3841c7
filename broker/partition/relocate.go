package partition

import (
	"context"
	"sync/atomic"
	"time"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// swappableLog holds the replica's log, which can be swapped for a copy in another directory. Reading offsets needs no
// lock. File reads take a read lock on the mutex named moving, which blocks renames. Writes and the swap hold
// Partition.writeMu.
type swappableLog struct {
	*currentLog
	moving disk.RWMutex
}

// currentLog points to the log in use, and forwards the calls that do not need the swappableLog.moving lock.
type currentLog struct {
	log atomic.Pointer[locallog.Log]
	// changes counts truncations and resets, which invalidate a copy in progress.
	changes atomic.Int64
	// attached is nil unless the topic is followed or frozen. It is set before the replica is shared.
	attached *attachedOffsets
}

func newSwappableLog(log *locallog.Log) *swappableLog {
	m := &swappableLog{currentLog: &currentLog{}}
	m.log.Store(log)
	return m
}

func (c *currentLog) AssignEpoch(e cluster.LeaderEpoch)   { c.log.Load().AssignEpoch(e) }
func (c *currentLog) Bytes() int64                        { return c.log.Load().Bytes() }
func (c *currentLog) LostRanges() []locallog.MissingRange { return c.log.Load().LostRanges() }
func (c *currentLog) Compacted() bool                     { return c.log.Load().Compacted() }
func (c *currentLog) CompactedBelow() cluster.Offset      { return c.log.Load().CompactedBelow() }
func (c *currentLog) Err() error                          { return c.log.Load().Err() }
func (c *currentLog) FlushDue(now time.Time) bool         { return c.log.Load().FlushDue(now) }
func (c *currentLog) SetStartOffset(o cluster.Offset)     { c.log.Load().SetStartOffset(o) }
func (c *currentLog) SetSettings(s locallog.Settings)     { c.log.Load().SetSettings(s) }

func (c *currentLog) CompactedTombstonesBelow() cluster.Offset {
	return c.log.Load().CompactedTombstonesBelow()
}

func (c *currentLog) EpochAt(o cluster.Offset) (cluster.LeaderEpoch, bool) {
	return c.log.Load().EpochAt(o)
}

func (c *currentLog) EpochEnd(e cluster.LeaderEpoch) (cluster.LeaderEpoch, cluster.Offset, bool) {
	return c.log.Load().EpochEnd(e)
}

func (c *currentLog) LatestEpoch() (leaderepoch.Entry, bool) { return c.log.Load().LatestEpoch() }

// Producers and the methods up to Close require Partition.writeMu.
func (c *currentLog) Producers() *producerstate.Manager { return c.log.Load().Producers() }

func (c *currentLog) Append(batches []byte) (locallog.AppendInfo, error) {
	return c.log.Load().Append(batches)
}

func (c *currentLog) Roll() (bool, error) { return c.log.Load().Roll() }

func (c *currentLog) RollIfDue(now time.Time) (bool, error) { return c.log.Load().RollIfDue(now) }

func (c *currentLog) Close(clean bool) error { return c.log.Load().Close(clean) }

// Read and the methods below use files concurrently with appends, so they block moves of the log.
func (s *swappableLog) Read(from, bound cluster.Offset, maxBytes int, minOneBatch bool) (locallog.Slice, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().Read(from, bound, maxBytes, minOneBatch)
}

func (s *swappableLog) CheckedAbortedTxns(from, to cluster.Offset) ([]producerstate.AbortedTxn, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().CheckedAbortedTxns(from, to)
}

func (s *swappableLog) FindBatch(o cluster.Offset) (locallog.BatchInfo, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().FindBatch(o)
}

func (s *swappableLog) Flush(ctx context.Context) error {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().Flush(ctx)
}

func (s *swappableLog) MaxTimestamp(bound cluster.Offset) (locallog.TimestampMatch, bool, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().MaxTimestamp(bound)
}

func (s *swappableLog) OffsetForTimestamp(ts int64, from, bound cluster.Offset) (locallog.TimestampMatch, bool, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().OffsetForTimestampFrom(ts, from, bound)
}

func (s *swappableLog) DeleteExpiredFiles(now time.Time) (time.Time, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().DeleteExpiredFiles(now)
}

func (s *swappableLog) Sealed(base cluster.Offset) (*locallog.SealedView, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.log.Load().Sealed(base)
}

// RunCopyStep runs one step of a copy of the log, during which no file is renamed. It returns
// the count of truncations and resets, for SwapLog.
func (p *Partition) RunCopyStep(step func(log *locallog.Log) error) (truncationCount int64, err error) {
	p.log.moving.RLock()
	defer p.log.moving.RUnlock()
	if err := p.checkOnline(); err != nil {
		return 0, err
	}
	truncationCount = p.log.changes.Load()
	return truncationCount, step(p.log.log.Load())
}

// SwapLog replaces the log with the completed copy that replace returns, and closes the old log. Appends and reads
// block meanwhile, but do not fail. truncationCount is the result of the copy's first RunCopyStep: if the log has been
// truncated or reset since then, SwapLog returns locallog.ErrSourceChanged.
func (p *Partition) SwapLog(truncationCount int64, replace func(old *locallog.Log) (*locallog.Log, error)) error {
	if err := p.swapLog(truncationCount, replace); err != nil {
		return err
	}
	p.advanceWatermarks()
	return nil
}

func (p *Partition) swapLog(truncationCount int64, replace func(old *locallog.Log) (*locallog.Log, error)) error {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	p.log.moving.Lock()
	defer p.log.moving.Unlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	if p.log.changes.Load() != truncationCount {
		return locallog.ErrSourceChanged
	}
	old := p.log.log.Load()
	fresh, err := replace(old)
	if err != nil {
		return err
	}
	p.log.log.Store(fresh)
	return old.Close(false)
}
