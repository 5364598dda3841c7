package journal

import (
	"context"
	"sync/atomic"
	"time"

	"strandline/internal/chans"
	"strandline/tiering/objstore"
)

const (
	pieceBytes = 1 << 20
	// objectBytes ends an object. It leaves room for one more piece in a single PUT of the default part size.
	objectBytes = 15 << 20
	// A round has a lane for each laneBytes, up to lanesMax. Each holds one object in memory.
	laneBytes = 4 * objectBytes
	lanesMax  = 4
	// rateMin is the lowest pace, in bytes per second. It keeps a small round short.
	rateMin = 16e6
	// slowMin keeps the round trips of a short interval from passing for a narrow link.
	slowMin = 2 * time.Second
	// yieldFactor leaves the segments five sixths of a narrow link's time.
	yieldFactor = 5
	yieldMax    = 5 * time.Minute
)

// lanesFor returns how many objects of a round are sent at once.
func lanesFor(bytes int64) int { return int(min(1+bytes/laneBytes, lanesMax)) }

// spreadFor returns the time over which to send a round. Records must be in the store within one and a half intervals,
// and this leaves two fifths of that half to the store.
func spreadFor(bytes int64, interval time.Duration) time.Duration {
	return min(interval*3/10, time.Duration(float64(bytes)/rateMin*float64(time.Second)))
}

// isSlow reports whether a round has taken so long that the link may not carry every byte twice.
func isSlow(took, interval time.Duration) bool { return took > max(interval/2, slowMin) }

// yieldAfter returns for how long the journal lets late segments go first after a slow round (J3).
func yieldAfter(took time.Duration) time.Duration { return min(yieldFactor*took, yieldMax) }

// nextCut returns when the round after one begins. All brokers cut their logs at the same moments, so that few
// transactions lie across a cut.
func nextCut(began time.Time, interval time.Duration) time.Time {
	return began.Add(began.Truncate(interval).Add(interval).Sub(began)) // it keeps the monotonic clock
}

// schedule spreads a round's PUTs evenly. Its size is an estimate, so no byte waits beyond the end of the spread.
type schedule struct {
	began  time.Time
	spread time.Duration
	bytes  int64
	sent   atomic.Int64
}

// dueAt returns when the byte after some others may be sent.
func (s *schedule) dueAt(sent int64) time.Time {
	share := min(1, float64(sent)/float64(max(s.bytes, 1)))
	return s.began.Add(time.Duration(share * float64(s.spread)))
}

// Begin implements objstore.Pace.
func (s *schedule) Begin(context.Context, int64) objstore.PacedTransfer { return s }

// Wait implements objstore.PacedTransfer.
func (s *schedule) Wait(ctx context.Context, bytes int64) {
	before := s.sent.Add(bytes) - bytes
	if wait := time.Until(s.dueAt(before)); wait > 0 {
		chans.Sleep(ctx, wait)
	}
}

// End implements objstore.PacedTransfer.
func (s *schedule) End() {}
