package partition

import (
	"fmt"
	"log/slog"
	"math"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// Checkpoints holds the offsets that a log directory keeps for a replica.
type Checkpoints struct{ LogStart, RecoveryPoint, HighWatermark cluster.Offset }

// noOffsetCap is a checkpoint cap that lowers nothing.
const noOffsetCap = cluster.Offset(math.MaxInt64)

// Checkpoints returns the offsets that are safe to persist, even during a truncation. The caller must read and record
// them under a lock that Config.Lower also takes.
func (p *Partition) Checkpoints() Checkpoints {
	if p.attached() {
		return Checkpoints{} // they describe the local log, which is empty
	}
	ceiling := p.checkpointCap.Load()
	c := Checkpoints{p.log.StartOffset(), p.log.FlushedOffset(), p.HighWatermark()}
	if ceiling == nil {
		return c
	}
	return Checkpoints{
		min(c.LogStart, ceiling.LogStart), min(c.RecoveryPoint, ceiling.RecoveryPoint),
		min(c.HighWatermark, ceiling.HighWatermark),
	}
}

// changeLogAndCheckpoint is changeFollowerLogAndCheckpoint for any role that checkRole accepts.
func (p *Partition) changeLogAndCheckpoint(checkRole, fn func() error) error {
	p.startMu.Lock()
	defer p.startMu.Unlock()
	defer p.cfg.OnChange()
	before := p.log.StartOffset()
	if err := p.withWriteLocks(checkRole, fn); err != nil || p.log.StartOffset() == before {
		return err
	}
	// Checkpoint without the structure lock: the write may wait for a move, which needs that lock.
	return p.checkpointLogStart(p.ctx, p.log.StartOffset())
}

func (p *Partition) withWriteLocks(checkRole, fn func() error) error {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := checkRole(); err != nil {
		return err
	}
	return fn()
}

// truncateTo removes the records from an offset on; structure and writeMu are held.
func (p *Partition) truncateTo(to cluster.Offset) error {
	b := p.bounds()
	if to >= b.end {
		return nil
	}
	if _, err := p.BatchBase(max(to, b.start)); err != nil { // makes any damage at the cut known
		return err
	}
	if err := p.log.raw().FindDamageBelow(to); err != nil {
		return p.handleLogError(err)
	}
	if point := p.RefetchPoint(to); point < to {
		// The cut would take committed records with the damage. Healing does that, after a check of the leader's copy.
		if err := p.checkUndamaged(point); err != nil {
			return err
		}
	}
	level, message := slog.LevelInfo, "follower removes uncommitted records that the leader does not have"
	switch {
	case to >= b.highWatermark:
	case p.settings.Load().CleanupPolicy.Compact():
		// Such a truncation is normal (see findDivergenceInCompactedGap). The controller warns of an unclean election.
		message = "follower removes records that the leader's compacted log does not have"
	default:
		level, message = slog.LevelWarn,
			"follower removes committed records that the leader does not have, as after an unclean election"
	}
	p.cfg.Logger.Log(p.ctx, level, message, "partition", p.name, "from", to, "log_end_offset", b.end,
		"high_watermark", b.highWatermark)
	p.cfg.Counters.Truncations.Add(1)
	return p.shortenLog(to)
}

func (p *Partition) shortenLog(to cluster.Offset) error {
	to = p.RefetchPoint(to)
	b := p.bounds()
	if to < b.start {
		return p.resetLogAt(b.start, RemoteState{})
	}
	to, err := p.BatchBase(to)
	if err != nil {
		return err
	}
	// With an offset gap, the new log end may be below the truncation offset, but never below that segment's base offset.
	ceiling := Checkpoints{noOffsetCap, p.log.raw().SegmentBase(to), to}
	if to < ceiling.RecoveryPoint {
		ceiling.RecoveryPoint = 0 // every local segment goes
	}
	if err := p.runTruncation(ceiling, func(log *locallog.Log) error { return log.TruncateTo(to) }); err != nil {
		return err
	}
	if p.log.EndOffset() < b.start {
		return p.resetLogAt(b.start, RemoteState{})
	}
	if !p.hasLed {
		return nil
	}
	// A response from this replica's time as leader may still refer to the removed
	// bytes. Sealing the file keeps other records from taking their place.
	return p.afterRoll(p.log.Roll())
}

// resetLogAt empties the log and continues it at end, which may be below the present
// one; structure and writeMu are held.
func (p *Partition) resetLogAt(end cluster.Offset, state RemoteState) error {
	return p.runTruncation(Checkpoints{noOffsetCap, 0, end}, func(log *locallog.Log) error {
		return log.Reset(end, state.Epochs, state.ProducerSnapshot)
	})
}

// resetLogAndStartOffset empties the log and moves its start, up or down. It runs inside changeLogAndCheckpoint.
func (p *Partition) resetLogAndStartOffset(start cluster.Offset) error {
	return p.runTruncation(Checkpoints{start, 0, start}, func(log *locallog.Log) error {
		err := log.Reset(start, nil, nil)
		if err == nil {
			p.raiseWatermarks(start)
			log.SetStartOffset(start)
		}
		return err
	})
}

// runTruncation calls change to shorten the log; structure and writeMu are held. It first lowers the checkpoints (P11),
// and blocks reads, syncs, compaction and directory moves meanwhile.
func (p *Partition) runTruncation(ceiling Checkpoints, change func(*locallog.Log) error) error {
	// Set the cap before Lower. Until the log is shortened, a periodic checkpoint would write the old offsets back.
	p.checkpointCap.Store(&ceiling)
	defer func() {
		if p.log.Err() == nil { // the offsets of a log that failed midway stay capped
			p.checkpointCap.Store(nil)
		}
	}()
	// Lower the checkpoints before the log changes (P11). Other records will take the removed offsets, and after a crash
	// the old checkpoints would count them as synced and committed.
	if p.cfg.Lower != nil {
		if err := p.cfg.Lower(ceiling); err != nil {
			return fmt.Errorf("%s: lower the checkpoints: %w", p.name, err)
		}
	}
	p.takeLeaderLogStart() // it may lie past the new log end
	// The watermarks drop before the log does, so that they never lie past its end (P1).
	p.lowerWatermarks(ceiling.HighWatermark)
	p.log.moving.Lock()
	// A move to another directory may have copied the removed records already. The count makes SwapLog refuse that copy.
	p.log.changes.Add(1)
	err := change(p.log.raw())
	p.log.moving.Unlock()
	if err != nil {
		return p.handleLogError(err)
	}
	// With an offset gap, the log may now end below the ceiling.
	p.lowerWatermarks(p.log.EndOffset())
	p.raiseWatermarks(min(p.log.LocalStartOffset(), p.log.EndOffset()))
	p.refreshLogEnd()
	p.wakeWaiters()
	return nil
}
