package replicaquota

import (
	"context"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
)

// ReplicaThrottle throttles the copy of one replica. One goroutine at a time may use
// it. The zero value has no limit.
type ReplicaThrottle struct {
	set  *Set
	side *directionLimiters
	tp   cluster.TopicPartition
	to   cluster.BrokerID

	limiter *ratelimit.Limiter
	turn    *ratelimit.Turn // from Admit until Charge or Release
	// mark is the leader's high watermark at the last Charge, or 0. credit is how many offsets may be copied without a
	// charge: the growth of the high watermark, minus the offsets already copied that way.
	mark, credit cluster.Offset
}

// Wait lets a throttled replica copy sleep until it should call Admit again. Two Wait values that are equal end
// together.
type Wait struct {
	side           *directionLimiters
	begun, changed <-chan struct{}
}

// Admit returns how many bytes may be copied now, up to maxBytes. A positive result always permits one batch of any
// size. If the result is 0, the caller keeps its place in the queue, and should call Admit again after the returned
// Wait.
func (r *ReplicaThrottle) Admit(maxBytes int) (int, Wait) {
	maxBytes = max(maxBytes, 1)
	if r.set == nil {
		return maxBytes, Wait{}
	}
	limiter, changed := r.set.limiterOf(r)
	if limiter != r.limiter {
		r.Release()
		r.limiter = limiter
	}
	if limiter == nil {
		return maxBytes, Wait{}
	}
	if r.turn == nil {
		r.turn = limiter.TakeUpToBurst(int64(maxBytes))
	}
	if !r.turn.HasBegun() {
		return 0, Wait{r.side, r.turn.Begun(), changed}
	}
	return int(min(int64(maxBytes), limiter.BurstBytes())), Wait{}
}

// Await blocks until Admit allows some bytes, and returns that number. If ctx ends first, it calls Release.
func (r *ReplicaThrottle) Await(ctx context.Context, maxBytes int) (int, error) {
	for {
		bytes, wait := r.Admit(maxBytes)
		if bytes > 0 {
			return bytes, nil
		}
		if err := wait.Sleep(ctx); err != nil {
			r.Release()
			return 0, err
		}
	}
}

// Sleep blocks until the caller should call Admit again, or ctx ends.
func (w Wait) Sleep(ctx context.Context) error {
	began := time.Now()
	select {
	case <-w.begun:
	case <-w.changed:
	case <-ctx.Done():
	}
	w.side.seconds.Add(time.Since(began).Seconds())
	return ctx.Err()
}

// Throttled reports whether the copy is rate limited: it either holds a grant from Admit or is waiting for a grant.
func (r *ReplicaThrottle) Throttled() bool { return r.turn != nil }

// Charge records the bytes and the number of offsets copied since Admit, and ends the grant that Admit gave.
func (r *ReplicaThrottle) Charge(bytes int, offsetCount, leaderHighWatermark cluster.Offset) {
	if r.turn == nil {
		return
	}
	charged := float64(bytes)
	if backlogOnly := r.limiter != &r.side.limiter; backlogOnly && offsetCount > 0 {
		if r.mark > 0 {
			r.credit += max(leaderHighWatermark-r.mark, 0)
		}
		free := min(r.credit, offsetCount)
		r.mark, r.credit = leaderHighWatermark, r.credit-free
		charged *= float64(offsetCount-free) / float64(offsetCount)
	}
	r.side.bytes.Add(float64(bytes))
	r.turn.ChargeActual(int64(charged))
	r.turn = nil
}

// Release gives up the permission granted by Admit, or the place in the rate limiter's queue, without a charge.
func (r *ReplicaThrottle) Release() {
	if r.turn != nil {
		r.turn.ChargeActual(0)
	}
	r.turn = nil
	r.mark = 0
	r.credit = 0
}
