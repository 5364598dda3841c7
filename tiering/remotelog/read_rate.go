package remotelog

import (
	"math"
	"slices"
	"time"
)

// Read-ahead limits. With a latency of 30 ms and 80 MB/s per connection, an 8 MiB GET achieves three quarters of that
// bandwidth. The largest read-ahead window spans 24 such GETs.
const (
	minReadAheadChunks = 4
	maxReadAheadBytes  = 192 << 20
	maxGetBytes        = 8 << 20
	// objectOverheadBytes is added to each object's size in read-ahead accounting, to reflect the cost of its
	// request. It keeps a read-ahead window from spanning thousands of tiny objects.
	objectOverheadBytes = 128 << 10
)

const (
	// readAheadWindowSeconds limits read-ahead to what the reader consumes in this many seconds. That keeps it small for
	// slow readers, and wastes little if a reader stops early.
	readAheadWindowSeconds = 4
	// A reader counts as idle after idleTimeoutFactor times its usual pause, within these bounds.
	idleTimeoutFactor              = 3
	minIdleTimeout, maxIdleTimeout = 5 * time.Second, 2 * time.Minute
)

// readRate holds what is known of a reader's speed. The zero value reads nothing ahead.
type readRate struct {
	// wanted is the desired read-ahead in bytes. It grows fourfold whenever the reader waits for the store.
	wanted int64
	// recent sums the bytes read, decaying exponentially with a time constant of one second.
	recent float64
	// pause is the longest recent time between two reads.
	pause time.Duration
	last  time.Time
}

// afterRead returns the rate with its decay and pause updated for a read at now.
func (r readRate) afterRead(now time.Time) readRate {
	if !r.last.IsZero() {
		idle := max(now.Sub(r.last), 0)
		r.recent *= math.Exp(-idle.Seconds())
		r.pause = max(idle, r.pause-idle/8)
	}
	r.last = now
	return r
}

// afterSequentialRead returns the rate after a read that continued where an earlier read ended.
func (r readRate) afterSequentialRead(bytes int64, waited bool, chunk int64) readRate {
	r.recent += float64(bytes)
	if waited {
		r.wanted = min(4*r.wanted, maxReadAheadBytes)
	}
	r.wanted = max(r.wanted, minReadAheadChunks*chunk)
	return r
}

// window returns how many bytes to read ahead, if the budget allows.
func (r readRate) window(chunk int64) int64 {
	return min(r.wanted, max(int64(readAheadWindowSeconds*r.recent), minReadAheadChunks*chunk))
}

// isIdle reports whether the reader has stayed away for much longer than it usually does.
func (r readRate) isIdle(now time.Time) bool {
	return now.Sub(r.last) > min(max(idleTimeoutFactor*r.pause, minIdleTimeout), maxIdleTimeout)
}

// bytesPerGet returns the size of each read-ahead GET: whole chunks, and small enough for several GETs to fit in the
// window.
func bytesPerGet(window, chunk int64) int64 {
	n := min(max(window/8, min(2*chunk, window/2)), maxGetBytes)
	return max(n/chunk, 1) * chunk
}

// fairShare returns the per-reader cap under max-min fairness: readers that demand less than the cap get their full
// demand, and the other readers split the remaining budget equally. It sorts demands in place.
func fairShare(demands []int64, budget int64) int64 {
	slices.Sort(demands)
	left := budget
	for i, d := range demands {
		if share := left / int64(len(demands)-i); d > share {
			return share
		}
		left -= d
	}
	return budget
}
