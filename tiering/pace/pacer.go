package pace

import (
	"slices"
	"sync"
	"time"
)

const (
	// liftDuration is how long one call of Lift lasts.
	liftDuration = time.Second
	// The rate is calculated again after each event, and within these bounds.
	reviewMin = time.Millisecond
	reviewMax = 100 * time.Millisecond
)

// Pacer is the limiter that a broker's paced uploads share. It is safe for concurrent use.
type Pacer struct {
	workers int

	mu          sync.Mutex
	uploads     []*Upload // ordered by target
	work        []work    // scratch space for rateFor
	lanes       [passes]lane
	writes      recentWrites
	liftedUntil time.Time
	rate        float64
	lifted      bool
	nextLift    chan struct{} // closed when lifted becomes true
	reviewed    time.Time
	timer       *time.Timer
}

// New returns a Pacer for a caller that runs a number of uploads at once.
func New(workers int) *Pacer { return &Pacer{workers: workers, nextLift: make(chan struct{})} }

// Segment describes a sealed segment whose upload is in no hurry.
type Segment struct {
	Bytes int64
	// FilledIn is how long the partition took to write it.
	FilledIn time.Duration
	// Within is the time from now by which it must be published.
	Within time.Duration
	// IdleMax, if positive, is how long the link may stay idle while the segment is verified. A link that is slower than
	// the rate cannot make up for that time.
	IdleMax time.Duration
}

// Add queues an upload, which the caller must End. onTurn is called once it may begin. That can happen during any call
// to the Pacer or its uploads, so make none under a lock that onTurn takes.
func (p *Pacer) Add(s Segment, onTurn func()) *Upload {
	u := &Upload{pacer: p, segmentBytes: s.Bytes}
	if s.IdleMax > 0 {
		u.idleRate = float64(s.Bytes) / s.IdleMax.Seconds()
	}
	p.update(func(now time.Time) {
		u.work = work{left: [passes]int64{s.Bytes, s.Bytes}, target: targetOf(now, s.Within)}
		u.verification = u.queueLocked(verifying, s.Bytes, func() {
			u.hasTurn.Store(true)
			onTurn()
		})
		p.uploads = append(p.uploads, u)
		slices.SortStableFunc(p.uploads, func(a, b *Upload) int { return a.work.target.Compare(b.work.target) })
		p.writes.add(now, s.Bytes, s.FilledIn)
	})
	return u
}

// Lift lets all uploads go at full speed for a moment. Call it again and again while something is urgent.
func (p *Pacer) Lift() {
	p.update(func(now time.Time) { p.liftedUntil = now.Add(liftDuration) })
}

// Lifted reports whether uploads go at full speed, because of Lift or because one is late.
func (p *Pacer) Lifted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lifted
}

// Rate returns the bytes per second that uploads may send. It is 0 if none is paced.
func (p *Pacer) Rate() float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lifted || len(p.uploads) == 0 {
		return 0
	}
	return p.rate
}

// Bytes returns the total size of the segments whose uploads have not ended.
func (p *Pacer) Bytes() (sum int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, u := range p.uploads {
		sum += u.segmentBytes
	}
	return sum
}

// Close stops the timer, and forgets the uploads that await their turn. The others must have ended.
func (p *Pacer) Close() {
	p.update(func(time.Time) {
		p.uploads = nil
		p.lanes = [passes]lane{}
	})
}

// update makes a change under the lock, and then begins the transfers whose turn has come.
func (p *Pacer) update(change func(now time.Time)) {
	p.mu.Lock()
	now := time.Now()
	for i := range p.lanes {
		p.lanes[i].advance(now.Sub(p.reviewed), p.rate)
	}
	p.reviewed = now
	change(now)
	p.setRateLocked(now)
	begun := p.takeTurnsLocked(now)
	p.scheduleReviewLocked()
	p.mu.Unlock()
	for _, t := range begun {
		t.begin()
	}
}

func (p *Pacer) setRateLocked(now time.Time) {
	p.work = p.work[:0]
	for _, u := range p.uploads {
		p.work = append(p.work, u.work)
	}
	rate, late := rateFor(now, p.writes.rate(now), p.work)
	p.rate = rate
	lifted := late || now.Before(p.liftedUntil)
	if lifted && !p.lifted {
		close(p.nextLift)
		p.nextLift = make(chan struct{})
	}
	p.lifted = lifted
}

func (p *Pacer) takeTurnsLocked(now time.Time) (begun []*transfer) {
	verify, send := &p.lanes[verifying], &p.lanes[sending]
	for len(send.waiting) > 0 && (p.lifted || send.hasTurn(nil)) {
		begun = append(begun, send.beginNext())
	}
	for len(verify.waiting) > 0 && p.mayVerifyNextLocked(now) {
		begun = append(begun, verify.beginNext())
	}
	return begun
}

func (p *Pacer) mayVerifyNextLocked(now time.Time) bool {
	verify := &p.lanes[verifying]
	if !p.lifted {
		return verify.hasTurn(&p.lanes[sending])
	}
	// A lift begins only as many uploads as there are workers. So the rest of a wave is paced again after it.
	late := !now.Before(verify.waiting[0].target)
	return late || len(p.uploads)-len(verify.waiting) < p.workers
}

func (p *Pacer) scheduleReviewLocked() {
	if p.timer != nil {
		p.timer.Stop()
	}
	if len(p.uploads) == 0 {
		return
	}
	wait := reviewMax
	for i := range p.lanes {
		if l := &p.lanes[i]; len(l.waiting) > 0 && l.ahead > 0 {
			wait = min(wait, l.untilNext(p.rate))
		}
	}
	p.timer = time.AfterFunc(max(wait, reviewMin), func() { p.update(func(time.Time) {}) })
}
