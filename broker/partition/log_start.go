package partition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/due"
)

// DeleteRecords advances LogStartOffset to offset, or to the high watermark for NoOffset. It returns the new start once
// it is durable, on the followers too (P9). An offset at or below LogStartOffset changes nothing. An offset past the
// high watermark, or any other negative offset, fails with ErrOffsetOutOfRange.
func (p *Partition) DeleteRecords(ctx context.Context, offset cluster.Offset) (cluster.Offset, error) {
	r, err := p.requireLeader(cluster.NoLeaderEpoch)
	if err != nil {
		return cluster.NoOffset, err
	}
	if err := p.checkNotReadOnly(r); err != nil {
		return cluster.NoOffset, err
	}
	if !p.settings.Load().CleanupPolicy.Delete() {
		return cluster.NoOffset, p.wrap(ErrPolicyViolation, nil)
	}
	if offset == cluster.NoOffset || (offset > p.HighWatermark() && offset <= r.epochStart) {
		// A new leader's high watermark may still be below the one that clients saw.
		err := p.awaitAsLeader(ctx, r, func() error {
			if b := p.bounds(); b.highWatermark < r.epochStart {
				return p.offsetNotAvailableError(b, r)
			}
			return nil
		})
		if err != nil {
			return cluster.NoOffset, err
		}
	}
	mark := p.HighWatermark()
	if offset == cluster.NoOffset {
		offset = mark
	}
	if offset < 0 || offset > mark {
		return cluster.NoOffset, fmt.Errorf("%s: %w: delete below %d, high watermark %d",
			p.name, ErrOffsetOutOfRange, offset, mark)
	}
	start, err := p.advanceLogStart(ctx, r, offset)
	if err != nil {
		return cluster.NoOffset, err
	}
	if p.tiered() { // any future leader reads the new start from the catalog, so do not wait for the followers
		return start, p.checkpointTieredLogStart(ctx)
	}
	if len(r.Replicas) == 1 {
		return start, nil
	}
	if err := p.awaitLogStart(ctx, r, start); err != nil {
		return cluster.NoOffset, err
	}
	return start, nil
}

// AdvanceLogStart durably advances LogStartOffset for retention. An offset at or below the current start changes
// nothing, and an offset past the high watermark is an error.
func (p *Partition) AdvanceLogStart(ctx context.Context, to cluster.Offset) (cluster.Offset, error) {
	r, err := p.requireLeader(cluster.NoLeaderEpoch)
	if err != nil {
		return cluster.NoOffset, err
	}
	if mark := p.HighWatermark(); to > mark {
		return cluster.NoOffset, fmt.Errorf("%s: %w: log start %d, high watermark %d",
			p.name, ErrOffsetOutOfRange, to, mark)
	}
	return p.advanceLogStart(ctx, r, to)
}

// advanceLogStart persists the new start before it publishes it, so deleted
// records never reappear. It first syncs the log up to that offset, so a power
// loss cannot leave the end below the start.
func (p *Partition) advanceLogStart(ctx context.Context, r *role, to cluster.Offset) (cluster.Offset, error) {
	if start := p.log.StartOffset(); to <= start {
		return start, nil
	}
	if err := p.CheckWritable(); err != nil {
		return cluster.NoOffset, err
	}
	if p.log.FlushedOffset() < to {
		// If a full disk prevents the sync and a power loss follows, the log reopens empty at the log start offset.
		if err := p.flushBeforeDeletion(ctx); err != nil {
			return cluster.NoOffset, err
		}
	}
	if p.tiered() {
		base, err := p.BatchBase(to)
		if err != nil {
			return cluster.NoOffset, err
		}
		kept, err := p.cfg.Keeper.Advance(ctx, p.cfg.TopicPartition, r.LeaderEpoch, to, base)
		if err != nil {
			return cluster.NoOffset, fmt.Errorf("%s: keep log start %d: %w", p.name, to, err)
		}
		return p.publishLogStart(max(to, kept)), nil
	}
	p.startMu.Lock()
	defer p.startMu.Unlock()
	if p.role.Load().LeaderEpoch != r.LeaderEpoch { // the log may have been truncated
		return cluster.NoOffset, p.wrap(ErrNotLeader, nil)
	}
	if err := p.checkpointLogStart(ctx, to); err != nil {
		return cluster.NoOffset, err
	}
	return p.publishLogStart(to), nil
}

// checkpointTieredLogStart copies a tiered log's start offset into the local checkpoint, which is used to repair a
// catalog restored from a backup. A full disk is not an error: the catalog has the offset, and the next periodic
// checkpoint writes it.
func (p *Partition) checkpointTieredLogStart(ctx context.Context) error {
	p.startMu.Lock()
	defer p.startMu.Unlock()
	if err := p.checkpointLogStart(ctx, p.log.StartOffset()); !errors.Is(err, ErrDiskFull) {
		return err
	}
	return nil
}

// checkpointLogStart makes a log start offset durable; startMu is held.
func (p *Partition) checkpointLogStart(ctx context.Context, to cluster.Offset) error {
	if p.cfg.Checkpoint == nil {
		return nil
	}
	if err := p.cfg.Checkpoint.Persist(ctx, p.cfg.TopicPartition, to); err != nil {
		return fmt.Errorf("%s: keep log start %d: %w", p.name, to, err)
	}
	return nil
}

// publishLogStart raises the log's start and wakes waiters.
func (p *Partition) publishLogStart(to cluster.Offset) cluster.Offset {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	return p.raiseLogStart(to)
}

// RemoteAdvanced tells the partition that its entry in the catalog of remote segments has changed. It adopts the
// catalog's log start offset if that is higher, and an attached replica adopts the end too. It may wait for an append
// in progress.
func (p *Partition) RemoteAdvanced() {
	if p.attached() {
		p.followCatalog()
	} else if p.cfg.Remote != nil {
		if start, known := p.cfg.Remote.LogStartOffset(p.cfg.TopicPartition); known && start > p.log.StartOffset() {
			p.publishLogStart(start)
		}
	}
}

// Roll seals the active segment unless it is empty.
func (p *Partition) Roll() error {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	rolled, err := p.log.Roll()
	return p.afterRoll(rolled, err)
}

// RollIfDue seals the active segment if segment.ms has passed, or if all its records are already uploaded or deleted.
// The second rule lets a follower roll at the same offset as an idle leader.
func (p *Partition) RollIfDue() error {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil {
		return err
	}
	if p.remoteEnd() == p.log.EndOffset() {
		return p.afterRoll(p.log.Roll())
	}
	rolled, err := p.log.RollIfDue(p.cfg.Now())
	return p.afterRoll(rolled, err)
}

func (p *Partition) afterRoll(rolled bool, err error) error {
	if err != nil {
		return p.handleLogError(err)
	}
	if rolled {
		p.cfg.OnChange()
		p.FlushSoon()
	}
	return nil
}

// Sweep deletes files whose deletion delay has passed and expires idle producers. It returns the earliest time at which
// Sweep, RollIfDue, FlushDue or TrimBelowFloor may have work, unless Config.OnChange is called first. Call Sweep before
// those other methods.
func (p *Partition) Sweep() (next time.Time, err error) {
	now, settings := p.cfg.Now(), p.settings.Load()
	p.writeMu.Lock()
	if p.checkOnline() == nil {
		p.log.Producers().SetExpiration(settings.ProducerIDExpiration)
		p.log.Producers().Expire(now)
		p.countProducerIDs()
		next = p.log.raw().NextDue()
		next = due.Earliest(next, p.checks.expireVerifications(now))
	}
	p.writeMu.Unlock()
	if p.checkOnline() != nil {
		return due.Never, nil
	}
	if settings.Tiered && max(p.readableRemoteEndOffset(), p.log.StartOffset()) < p.remoteEnd() {
		// OnChange is not called when the check of the remote objects finishes. A late poll must not delay flush.ms or
		// segment.ms.
		if !next.IsZero() && next.Sub(now) < time.Minute {
			next = now
		} else {
			next = due.Poll
		}
	}
	removal, err := p.log.DeleteExpiredFiles(now)
	return due.Earliest(next, removal), p.handleLogError(err)
}

// PurgeDeletedFiles frees disk space by deleting the files of removed segments without waiting for
// file.delete.delay.ms.
func (p *Partition) PurgeDeletedFiles() error {
	if p.checkOnline() != nil {
		return nil
	}
	_, err := p.log.DeleteExpiredFiles(p.cfg.Now().Add(p.settings.Load().FileDeleteDelay))
	return p.handleLogError(err)
}

// VerifyMaxTimestamps verifies each segment's maximum timestamp, on which time-based retention depends.
func (p *Partition) VerifyMaxTimestamps() error {
	p.log.moving.RLock()
	defer p.log.moving.RUnlock()
	if p.checkOnline() != nil {
		return nil
	}
	return p.handleLogError(p.log.raw().VerifyMaxTimestamps())
}
