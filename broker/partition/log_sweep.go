package partition

import (
	"time"

	"strandline/internal/due"
)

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
	// A whole log removes no uploaded segment, so it need not ask the store for its objects.
	if settings.Tiered && !p.HasWholeLog() && max(p.readableRemoteEndOffset(), p.log.StartOffset()) < p.remoteEnd() {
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
