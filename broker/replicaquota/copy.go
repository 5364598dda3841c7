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
	side *direction
	tp   cluster.TopicPartition
	to   cluster.BrokerID

	limiter *ratelimit.Limiter
	turn    *ratelimit.Turn // from Admit until Charge or Release
	// mark is the leader's high watermark at the last charge, or 0. credit counts the
	// offsets by which it has risen, less those that were then copied without a charge.
	mark, credit cluster.Offset
}

// Wait is what a copy that was not admitted waits for. Equal values end together.
type Wait struct {
	side           *direction
	begun, changed <-chan struct{}
}

// Admit returns how many bytes may be copied now, up to most. At least one batch may
// then be copied, whatever its size. With 0, the copy keeps its place in the queue and
// asks again after the wait.
func (c *ReplicaThrottle) Admit(most int) (int, Wait) {
	most = max(most, 1)
	if c.set == nil {
		return most, Wait{}
	}
	limiter, changed := c.set.limiterOf(c)
	if limiter != c.limiter {
		c.Release()
		c.limiter = limiter
	}
	if limiter == nil {
		return most, Wait{}
	}
	if c.turn == nil {
		c.turn = limiter.TakeSlice(int64(most))
	}
	if !c.turn.HasBegun() {
		return 0, Wait{c.side, c.turn.Begun(), changed}
	}
	return int(min(int64(most), limiter.Slice())), Wait{}
}

// Await repeats Admit until it admits the copy. If ctx ends first, it releases the copy.
func (c *ReplicaThrottle) Await(ctx context.Context, most int) (int, error) {
	for {
		bytes, wait := c.Admit(most)
		if bytes > 0 {
			return bytes, nil
		}
		if err := wait.Sleep(ctx); err != nil {
			c.Release()
			return 0, err
		}
	}
}

// Sleep returns when the copy should ask again.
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

// Throttled reports whether the copy has been admitted under a limit, or waits for one.
func (c *ReplicaThrottle) Throttled() bool { return c.turn != nil }

// Charge ends an admission in which so many bytes and offsets were copied. mark is the
// leader's high watermark.
func (c *ReplicaThrottle) Charge(bytes int, offsets, mark cluster.Offset) {
	if c.turn == nil {
		return
	}
	charged := float64(bytes)
	if backlogOnly := c.limiter != &c.side.limiter; backlogOnly && offsets > 0 {
		if c.mark > 0 {
			c.credit += max(mark-c.mark, 0)
		}
		free := min(c.credit, offsets)
		c.mark, c.credit = mark, c.credit-free
		charged *= float64(offsets-free) / float64(offsets)
	}
	c.side.bytes.Add(float64(bytes))
	c.turn.ChargeActual(int64(charged))
	c.turn = nil
}

// Release gives up the admission, or the place in the queue.
func (c *ReplicaThrottle) Release() {
	if c.turn != nil {
		c.turn.ChargeActual(0)
	}
	c.turn, c.mark, c.credit = nil, 0, 0
}
