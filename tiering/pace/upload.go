package pace

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"strandline/tiering/objstore"
)

// Upload is the pace of one segment's upload. It implements objstore.Pace, and is safe for concurrent use.
type Upload struct {
	pacer        *Pacer
	segmentBytes int64
	verification *stream
	idleRate     float64 // the least rate of its verification while nothing is sent
	hasTurn      atomic.Bool

	// These are guarded by the pacer's lock.
	work    work
	queued  [passes]bool // a transfer of the pass has been queued
	streams int          // those that have not ended
	asleep  int          // those that wait for the pacer
	waited  time.Duration
	counted time.Time // when waited was last brought up to date
}

// HasTurn reports whether the upload may begin.
func (u *Upload) HasTurn() bool { return u.hasTurn.Load() }

// Verification returns the pace of the first pass, for use once the upload has its turn.
func (u *Upload) Verification() objstore.PacedTransfer { return u.verification }

// WillSend gives the size of the object, which compression may have made smaller than the segment.
func (u *Upload) WillSend(bytes int64) {
	u.pacer.update(func(time.Time) { u.work.left[sending] = bytes })
}

// Begin implements objstore.Pace.
func (u *Upload) Begin(ctx context.Context, bytes int64) objstore.PacedTransfer {
	var s *stream
	begun := make(chan struct{})
	u.pacer.update(func(time.Time) { s = u.queueLocked(sending, bytes, func() { close(begun) }) })
	u.addAsleep(1)
	defer u.addAsleep(-1)
	select {
	case <-begun:
	case <-ctx.Done():
	}
	return s
}

// Waited returns for how long, since its turn, the upload has done nothing but wait for the pace.
func (u *Upload) Waited() time.Duration {
	u.pacer.mu.Lock()
	defer u.pacer.mu.Unlock()
	return u.waited
}

// End takes the upload out of the Pacer, whether or not it has begun. It may be called again.
func (u *Upload) End() {
	p := u.pacer
	p.update(func(time.Time) {
		u.verification.endLocked()
		p.uploads = slices.DeleteFunc(p.uploads, func(other *Upload) bool { return other == u })
	})
}

func (u *Upload) queueLocked(pass pass, bytes int64, begin func()) *stream {
	s := &stream{upload: u, pass: pass, transfer: transfer{target: u.work.target, left: bytes, begin: begin}}
	s.transfer.first = !u.queued[pass]
	u.queued[pass] = true
	u.countWaitLocked()
	u.streams++
	u.pacer.lanes[pass].add(&s.transfer)
	return s
}

func (u *Upload) addAsleep(n int) {
	u.pacer.mu.Lock()
	defer u.pacer.mu.Unlock()
	u.countWaitLocked()
	u.asleep += n
}

// countWaitLocked must precede each change of streams or asleep. A sum of the streams' waits would count parallel ones
// twice, and so make the link look faster than it is.
func (u *Upload) countWaitLocked() {
	now := time.Now()
	if u.asleep > 0 && u.asleep >= u.streams {
		u.waited += now.Sub(u.counted)
	}
	u.counted = now
}

// stream implements objstore.PacedTransfer for a transfer.
type stream struct {
	upload   *Upload
	pass     pass
	transfer transfer
	ended    bool
}

func (s *stream) Wait(ctx context.Context, bytes int64) {
	wait, lift := s.reserve(bytes)
	if wait == 0 {
		return
	}
	s.upload.addAsleep(1)
	defer s.upload.addAsleep(-1)
	select {
	case <-time.After(wait):
	case <-lift:
	case <-ctx.Done():
	}
}

func (s *stream) reserve(bytes int64) (wait time.Duration, lift <-chan struct{}) {
	p := s.upload.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	bytes = min(bytes, s.transfer.left)
	s.countLocked(bytes)
	if p.lifted || bytes == 0 {
		return 0, nil
	}
	rate := p.rate
	if len(p.lanes[sending].inFlight) == 0 {
		rate = max(rate, s.upload.idleRate)
	}
	return p.lanes[s.pass].reserve(time.Now(), bytes, rate), p.nextLift
}

func (s *stream) countLocked(bytes int64) {
	s.transfer.left -= bytes
	left := &s.upload.work.left[s.pass]
	*left = max(0, *left-bytes) // a store can ask for all parts again, with another checksum
}

func (s *stream) End() { s.upload.pacer.update(func(time.Time) { s.endLocked() }) }

func (s *stream) endLocked() {
	if s.ended {
		return
	}
	s.ended = true
	s.countLocked(s.transfer.left)
	s.upload.countWaitLocked()
	s.upload.streams--
	s.upload.pacer.lanes[s.pass].remove(&s.transfer)
}
