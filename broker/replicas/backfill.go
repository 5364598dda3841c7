package replicas

import (
	"errors"
	"fmt"
	"time"

	"strandline/broker/storage/locallog"
	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/due"
)

// The pause between two rounds of backfills doubles between these bounds while copies fail.
const (
	backfillPauseMin = time.Second
	backfillPauseMax = time.Minute
)

// runBackfill copies records back from the remote tier for topics whose tiering was disabled, one replica at a time.
func (m *Manager) runBackfill() {
	if m.cfg.Remote == nil {
		return
	}
	queue := m.hosted.queue()
	for failures := 0; ; {
		if !chans.Sleep(m.ctx, backoff.Pause(failures, backfillPauseMin, backfillPauseMax)) {
			return
		}
		now, next := time.Now(), 0
		m.hosted.visit(m.ctx, queue, now, func(r *replica) time.Time {
			if !r.p.NeedsBackfill() {
				return due.Never
			}
			if m.Moves.copying(r.TopicPartition()) {
				return now
			}
			err := m.backfill(r)
			if err != nil && m.ctx.Err() == nil && !errors.Is(err, locallog.ErrSourceChanged) &&
				m.hosted.lookup(r.TopicPartition()) == r && r.p.LogState().Offline == nil {
				next = failures + 1
				const message = "a replica cannot copy its oldest records from the tier that was switched off; it reads them there and tries again"
				m.cfg.Logger.Warn(message, "partition", r.Key.String(), "dir", r.dir.Path, "err", err)
			}
			return now
		})
		failures = next
	}
}

// backfill copies a replica's records back from the tier, unless that would cause disk pressure.
func (m *Manager) backfill(r *replica) error {
	s := r.p.Status()
	if s.Offline != nil {
		return s.Offline
	}
	need := s.RemoteBytes
	for _, segment := range s.Segments {
		if segment.Next <= s.RemoteEndOffset {
			need -= segment.Bytes
		}
	}
	room, err := m.Space.spareBytes(r.dir)
	if err != nil {
		return err
	}
	if need > room {
		return noRoomForBackfill(need, room)
	}
	if err := r.p.Backfill(m.ctx); err != nil {
		return err
	}
	m.cfg.Logger.Info("replica copied its oldest records from the tier that was switched off",
		"partition", r.Key.String(), "from", s.LogStartOffset, "to", s.LocalLogStartOffset-1)
	return nil
}

func noRoomForBackfill(need, room int64) error {
	return fmt.Errorf("they need about %d bytes and the directory can spare %d: "+
		"add room, or set remote.storage.enable=true; otherwise delete old records", need, max(room, 0))
}
