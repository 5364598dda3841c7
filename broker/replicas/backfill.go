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

// runBackfill copies records back from the remote tier, one replica at a time. It serves topics whose tiering was
// disabled, and the tails of topics that keep whole logs.
func (m *Manager) runBackfill() {
	if m.cfg.Remote == nil {
		return
	}
	queue := m.hosted.queue()
	for failures := 0; ; {
		if !chans.Sleep(m.ctx, backoff.Pause(failures, backfillPauseMin, backfillPauseMax)) {
			return
		}
		now, next, wholeBytes := time.Now(), 0, wholeLogBytes{}
		m.hosted.visit(m.ctx, queue, now, func(r *replica) time.Time {
			switch {
			case !r.p.NeedsBackfill() && !r.p.ShouldRegrow():
				r.tailReason.Store(nil)
				return due.Never
			case !r.p.NeedsBackfill():
				r.tailReason.Store(new(r.p.CheckRegrowth()))
				return now
			case m.Moves.copying(r.TopicPartition()):
				return now
			}
			err := m.backfill(r, wholeBytes)
			if err == nil || m.ctx.Err() != nil || errors.Is(err, locallog.ErrSourceChanged) ||
				m.hosted.lookup(r.TopicPartition()) != r || r.p.LogState().Offline != nil {
				return now
			}
			next = failures + 1
			r.tailReason.Store(&err)
			if !r.p.Settings().Tiered { // `doctor` names the others
				const message = "a replica cannot copy its oldest records from the tier that was switched off; it reads them there and tries again"
				m.cfg.Logger.Warn(message, "partition", r.Key.String(), "dir", r.dir.Path, "err", err)
			}
			return now
		})
		failures = next
	}
}

// wholeLogBytes has the size of the whole logs in each directory. One round of backfills shares it, because
// thousands of tails may be waiting for room.
type wholeLogBytes map[*dir]int64

func (w wholeLogBytes) in(d *dir, hosted *registry) int64 {
	if _, known := w[d]; !known {
		w[d] = 0
		for _, r := range hosted.openReplicasIn(d) {
			if r.p.HasWholeLog() {
				w[d] += r.p.LocalBytes()
			}
		}
	}
	return w[d]
}

// backfill copies a replica's records back from the tier, unless that would cause disk pressure.
func (m *Manager) backfill(r *replica, wholeBytes wholeLogBytes) error {
	s := r.p.Status()
	if s.Offline != nil {
		return s.Offline
	}
	need, floor := s.RemoteBytes, m.cfg.Remote.Floor(s.Partition)
	for _, segment := range s.Segments {
		if segment.Base >= floor && segment.Next <= s.RemoteEndOffset { // a rewritten object may be far smaller
			need -= segment.Bytes
		}
	}
	noRoom := noRoomForBackfill
	// Every whole log can double between two compactions, and a small one never gives way to a full disk.
	if s.Tiered {
		need, noRoom = 2*max(need, 0)+s.LocalBytes+wholeBytes.in(r.dir, &m.hosted), noRoomForRegrowth
	}
	room, err := m.Space.spareBytes(r.dir)
	if err != nil {
		return err
	}
	if need > room {
		return noRoom(need, room)
	}
	if err := r.p.Backfill(m.ctx); err != nil {
		return err
	}
	clear(wholeBytes)
	m.cfg.Logger.Info("replica copied its oldest records from the tier",
		"partition", r.Key.String(), "from", s.LogStartOffset, "to", s.LocalLogStartOffset-1)
	return nil
}

func noRoomForRegrowth(need, room int64) error {
	return fmt.Errorf("its log directory has no room: the whole logs need about %d bytes to grow, and it can spare %d",
		need, max(room, 0))
}

func noRoomForBackfill(need, room int64) error {
	return fmt.Errorf("they need about %d bytes and the directory can spare %d: "+
		"add room, or set remote.storage.enable=true; otherwise delete old records", need, max(room, 0))
}
