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
	current atomic.Pointer[locallog.Log]
	// changes counts truncations and resets, which invalidate a copy in progress.
	changes atomic.Int64
	// attached is nil unless the topic is followed or frozen. It is set before the replica is shared.
	attached *attachedOffsets
	moving   disk.RWMutex
}

// raw returns the log in use. Calls on it do not take moving, and do not see an attached replica's offsets.
func (s *swappableLog) raw() *locallog.Log { return s.current.Load() }

func (s *swappableLog) AssignEpoch(e cluster.LeaderEpoch) { s.raw().AssignEpoch(e) }

func (s *swappableLog) Bytes() int64 { return s.raw().Bytes() }

func (s *swappableLog) LostRanges() []locallog.MissingRange { return s.raw().LostRanges() }

func (s *swappableLog) Compacted() bool { return s.raw().Compacted() }

func (s *swappableLog) CompactedBelow() cluster.Offset { return s.raw().CompactedBelow() }

func (s *swappableLog) Err() error { return s.raw().Err() }

func (s *swappableLog) FlushDue(now time.Time) bool { return s.raw().FlushDue(now) }

func (s *swappableLog) SetStartOffset(o cluster.Offset) { s.raw().SetStartOffset(o) }

func (s *swappableLog) SetSettings(to locallog.Settings) { s.raw().SetSettings(to) }

func (s *swappableLog) CompactedTombstonesBelow() cluster.Offset {
	return s.raw().CompactedTombstonesBelow()
}

func (s *swappableLog) EpochAt(o cluster.Offset) (cluster.LeaderEpoch, bool) {
	return s.raw().EpochAt(o)
}

func (s *swappableLog) EpochEnd(e cluster.LeaderEpoch) (cluster.LeaderEpoch, cluster.Offset, bool) {
	return s.raw().EpochEnd(e)
}

func (s *swappableLog) LatestEpoch() (leaderepoch.Entry, bool) { return s.raw().LatestEpoch() }

// Producers and the methods up to Close require Partition.writeMu.
func (s *swappableLog) Producers() *producerstate.Manager { return s.raw().Producers() }

func (s *swappableLog) Append(batches []byte) (locallog.AppendInfo, error) {
	return s.raw().Append(batches)
}

func (s *swappableLog) NoteLowestTimestamp(appendedBytes int, millis int64) {
	s.raw().NoteLowestTimestamp(appendedBytes, millis)
}

func (s *swappableLog) Roll() (bool, error) { return s.raw().Roll() }

func (s *swappableLog) RollIfDue(now time.Time) (bool, error) { return s.raw().RollIfDue(now) }

func (s *swappableLog) Close(clean bool) error { return s.raw().Close(clean) }

// Read and the methods below use files concurrently with appends, so they block moves of the log.
func (s *swappableLog) Read(from, bound cluster.Offset, maxBytes int, minOneBatch bool) (locallog.Slice, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().Read(from, bound, maxBytes, minOneBatch)
}

func (s *swappableLog) CheckedAbortedTxns(from, to cluster.Offset) ([]producerstate.AbortedTxn, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().CheckedAbortedTxns(from, to)
}

func (s *swappableLog) FindBatch(o cluster.Offset) (locallog.BatchInfo, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().FindBatch(o)
}

func (s *swappableLog) Flush(ctx context.Context) error {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().Flush(ctx)
}

func (s *swappableLog) MaxTimestamp(bound cluster.Offset) (locallog.TimestampMatch, bool, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().MaxTimestamp(bound)
}

func (s *swappableLog) OffsetForTimestamp(ts int64, from, bound cluster.Offset) (locallog.TimestampMatch, bool, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().OffsetForTimestampFrom(ts, from, bound)
}

func (s *swappableLog) DeleteExpiredFiles(now time.Time) (time.Time, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().DeleteExpiredFiles(now)
}

func (s *swappableLog) Sealed(base cluster.Offset) (*locallog.SealedView, error) {
	s.moving.RLock()
	defer s.moving.RUnlock()
	return s.raw().Sealed(base)
}

// RunCopyStep runs one step of a copy of the log, during which no file is renamed. It returns
// the count of truncations and resets, for SwapLog.
func (rep *replica) RunCopyStep(step func(log *locallog.Log) error) (truncationCount int64, err error) {
	rep.log.moving.RLock()
	defer rep.log.moving.RUnlock()
	if err := rep.checkOnline(); err != nil {
		return 0, err
	}
	truncationCount = rep.log.changes.Load()
	return truncationCount, step(rep.log.raw())
}
