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
	// mark is the leader's high watermark at the last Charge, or 0. credit is how many offsets may be copied without a charge:
	// the growth of the high watermark, minus the offsets already copied that way.
	mark, credit cluster.Offset
}

// Wait lets a throttled replica copy sleep until it should call Admit again. Two Wait values that are equal end together.
type Wait struct {
	side           *directionLimiters
	begun, changed <-chan struct{}
}

// Admit returns how many bytes may be copied now, up to maxBytes. A positive result always permits one batch of any size. If
// the result is 0, the caller keeps its place in the queue, and should call Admit again after the returned Wait.
func (c *ReplicaThrottle) Admit(maxBytes int) (int, Wait) {
	maxBytes = max(maxBytes, 1)
	if c.set == nil {
		return maxBytes, Wait{}
	}
	limiter, changed := c.set.limiterOf(c)
	if limiter != c.limiter {
		c.Release()
		c.limiter = limiter
	}
	if limiter == nil {
		return maxBytes, Wait{}
	}
	if c.turn == nil {
		c.turn = limiter.TakeUpToBurst(int64(maxBytes))
	}
	if !c.turn.HasBegun() {
		return 0, Wait{c.side, c.turn.Begun(), changed}
	}
	return int(min(int64(maxBytes), limiter.BurstBytes())), Wait{}
}

// Await blocks until Admit allows some bytes, and returns that number. If ctx ends first, it calls Release.
func (c *ReplicaThrottle) Await(ctx context.Context, maxBytes int) (int, error) {
	for {
		bytes, wait := c.Admit(maxBytes)
		if bytes > 0 {
			return bytes, nil
		}
		if err := wait.Sleep(ctx); err != nil {
			c.Release()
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
func (c *ReplicaThrottle) Throttled() bool { return c.turn != nil }

// Charge records the bytes and the number of offsets copied since Admit, and ends the grant that Admit gave.
func (c *ReplicaThrottle) Charge(bytes int, offsetCount, leaderHighWatermark cluster.Offset) {
	if c.turn == nil {
		return
	}
	charged := float64(bytes)
	if backlogOnly := c.limiter != &c.side.limiter; backlogOnly && offsetCount > 0 {
		if c.mark > 0 {
			c.credit += max(leaderHighWatermark-c.mark, 0)
		}
		free := min(c.credit, offsetCount)
		c.mark, c.credit = leaderHighWatermark, c.credit-free
		charged *= float64(offsetCount-free) / float64(offsetCount)
	}
	c.side.bytes.Add(float64(bytes))
	c.turn.ChargeActual(int64(charged))
	c.turn = nil
}

// Release gives up the permission granted by Admit, or the place in the rate limiter's queue, without a charge.
func (c *ReplicaThrottle) Release() {
	if c.turn != nil {
		c.turn.ChargeActual(0)
	}
	c.turn = nil
	c.mark = 0
	c.credit = 0
}
