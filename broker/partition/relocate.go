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

// movable holds the replica's log, which can be swapped for a copy in another
// directory. Reading offsets takes no lock. Reading files holds moving for
// reading, which blocks renames. Writes and the swap hold Partition.writeMu.
type movable struct {
	*current
	moving disk.RWMutex
}

// current forwards to the log in use the calls that need no lock.
type current struct {
	log atomic.Pointer[locallog.Log]
	// changes counts truncations and resets, which invalidate a copy in progress.
	changes atomic.Int64
}

func newMovable(log *locallog.Log) *movable {
	m := &movable{current: &current{}}
	m.log.Store(log)
	return m
}

func (c *current) ActiveBase() cluster.Offset        { return c.log.Load().ActiveBase() }
func (c *current) AssignEpoch(e cluster.LeaderEpoch) { c.log.Load().AssignEpoch(e) }
func (c *current) Bytes() int64                      { return c.log.Load().Bytes() }
func (c *current) EndOffset() cluster.Offset         { return c.log.Load().EndOffset() }
func (c *current) FlushedOffset() cluster.Offset     { return c.log.Load().FlushedOffset() }
func (c *current) StartOffset() cluster.Offset       { return c.log.Load().StartOffset() }
func (c *current) LocalStartOffset() cluster.Offset  { return c.log.Load().LocalStartOffset() }
func (c *current) Lost() []locallog.Missing          { return c.log.Load().Lost() }
func (c *current) Compacted() bool                   { return c.log.Load().Compacted() }
func (c *current) CompactedBelow() cluster.Offset    { return c.log.Load().CompactedBelow() }
func (c *current) Err() error                        { return c.log.Load().Err() }
func (c *current) FlushDue(now time.Time) bool       { return c.log.Load().FlushDue(now) }
func (c *current) Segments() []locallog.SegmentInfo  { return c.log.Load().Segments() }
func (c *current) SetStartOffset(o cluster.Offset)   { c.log.Load().SetStartOffset(o) }
func (c *current) SetSettings(s locallog.Settings)   { c.log.Load().SetSettings(s) }

func (c *current) CompactedTombstonesBelow() cluster.Offset {
	return c.log.Load().CompactedTombstonesBelow()
}

func (c *current) EpochAt(o cluster.Offset) (cluster.LeaderEpoch, bool) {
	return c.log.Load().EpochAt(o)
}

func (c *current) EpochEnd(e cluster.LeaderEpoch) (cluster.LeaderEpoch, cluster.Offset, bool) {
	return c.log.Load().EpochEnd(e)
}

func (c *current) LatestEpoch() (leaderepoch.Entry, bool) { return c.log.Load().LatestEpoch() }

// Producers and the methods up to Close require Partition.writeMu.
func (c *current) Producers() *producerstate.Manager { return c.log.Load().Producers() }

func (c *current) Append(batches []byte) (locallog.AppendInfo, error) {
	return c.log.Load().Append(batches)
}

func (c *current) Roll() (bool, error) { return c.log.Load().Roll() }

func (c *current) RollIfDue(now time.Time) (bool, error) { return c.log.Load().RollIfDue(now) }

func (c *current) DeleteSealedBelow(o cluster.Offset) (int, int64, error) {
	return c.log.Load().DeleteSealedBelow(o)
}

func (c *current) Close(clean bool) error { return c.log.Load().Close(clean) }

// Read and the methods below use files concurrently with appends, so they block moves of the log.
func (m *movable) Read(from, bound cluster.Offset, maxBytes int, minOne bool) (locallog.Slice, error) {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().Read(from, bound, maxBytes, minOne)
}

func (m *movable) CheckedAbortedTxns(from, to cluster.Offset) ([]producerstate.AbortedTxn, error) {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().CheckedAbortedTxns(from, to)
}

func (m *movable) FindBatch(o cluster.Offset) (locallog.BatchInfo, error) {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().FindBatch(o)
}

func (m *movable) Flush(ctx context.Context) error {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().Flush(ctx)
}

func (m *movable) MaxTimestamp(bound cluster.Offset) (locallog.Found, bool, error) {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().MaxTimestamp(bound)
}

func (m *movable) OffsetForTimestamp(ts int64, from, bound cluster.Offset) (locallog.Found, bool, error) {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().OffsetForTimestampFrom(ts, from, bound)
}

func (m *movable) RunDeferred(now time.Time) (time.Time, error) {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().RunDeferred(now)
}

func (m *movable) Sealed(base cluster.Offset) (*locallog.SealedView, error) {
	m.moving.RLock()
	defer m.moving.RUnlock()
	return m.log.Load().Sealed(base)
}

// Copying runs one step of a copy of the log, during which no file is renamed. It returns
// the count of truncations and resets, for SwapLog.
func (p *Partition) Copying(step func(log *locallog.Log) error) (changes int64, err error) {
	p.log.moving.RLock()
	defer p.log.moving.RUnlock()
	if err := p.online(); err != nil {
		return 0, err
	}
	changes = p.log.changes.Load()
	return changes, step(p.log.log.Load())
}

// Exchange switches to the copy of the log that replace finishes and returns, and closes
// the old log. Appends and reads wait meanwhile; none is lost or fails. changes comes from
// the copy's first RunCopyStep. If the log has since been truncated or reset, SwapLog
// fails with locallog.ErrSourceChanged.
func (p *Partition) Exchange(changes int64, replace func(old *locallog.Log) (*locallog.Log, error)) error {
	if err := p.exchange(changes, replace); err != nil {
		return err
	}
	p.advance()
	return nil
}

func (p *Partition) exchange(changes int64, replace func(old *locallog.Log) (*locallog.Log, error)) error {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	p.log.moving.Lock()
	defer p.log.moving.Unlock()
	if err := p.online(); err != nil {
		return err
	}
	if p.log.changes.Load() != changes {
		return locallog.ErrOvertaken
	}
	old := p.log.log.Load()
	fresh, err := replace(old)
	if err != nil {
		return err
	}
	p.log.log.Store(fresh)
	return old.Close(false)
}
