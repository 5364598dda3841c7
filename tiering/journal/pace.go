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
	// yieldPoll is how often the journal asks whether segments are being uploaded, where that matters.
	yieldPoll = 100 * time.Millisecond
	// yieldMax is the time after which the journal tries the link again, although the segments still keep the link busy.
	// busyYieldMax replaces it for the first try of a broker whose paced uploads would keep a fast link busy too.
	yieldMax     = 5 * time.Minute
	busyYieldMax = time.Minute
	// busyWriteRate is the rate of writes from which uploads at their lowest pace take half of the time.
	busyWriteRate = 8e6
	// writeRateMemory is about how long a burst of writes counts as their rate.
	writeRateMemory = 5 * time.Minute
)

// lanesFor returns how many objects of a round are sent at once.
func lanesFor(bytes int64) int { return int(min(1+bytes/laneBytes, lanesMax)) }

// spreadFor returns the time over which to send a round. Records must be in the store within one and a half intervals,
// and this leaves two fifths of that half to the store.
func spreadFor(bytes int64, interval time.Duration) time.Duration {
	return min(interval*3/10, time.Duration(float64(bytes)/rateMin*float64(time.Second)))
}

// slowAfter returns how long a round may take on a link that carries every record twice.
func slowAfter(interval time.Duration) time.Duration { return max(interval/2, slowMin) }

// carriesTwice reports whether a round's speed leaves room for the segments. writeRate is the producers' bytes per second,
// or 0 before that is known.
func carriesTwice(sentBytes int64, took time.Duration, writeRate float64) bool {
	return writeRate > 0 && float64(sentBytes) > 2*writeRate*took.Seconds()
}

// nextWriteRate returns the producers' bytes per second, after some bytes have arrived within a time. It rises at once
// and falls slowly, so that the pause between two bursts does not pass for spare capacity.
func nextWriteRate(before float64, bytes int64, within time.Duration) float64 {
	remembered := before * max(0, 1-within.Seconds()/writeRateMemory.Seconds())
	return max(remembered, float64(bytes)/max(within, time.Second).Seconds())
}

// yielding is the time after a round has held up segments, in which the journal uses only a link that they leave idle
// (J3). It ends early with a round that is fast enough. Its zero value is a link that is not known to be narrow.
type yielding struct {
	until time.Time
	// spare is by how much the link has lately been idle for longer than the segments have used it.
	spare time.Duration
}

func (y yielding) lasts(now time.Time) bool { return now.Before(y.until) }

// pauses reports whether no round begins. A link that the segments use most of the time has no room for a second copy,
// and a cancelled PUT leaves bytes in its buffers.
func (y yielding) pauses(now time.Time, interval time.Duration) bool {
	return y.lasts(now) && y.spare < interval/2
}

// afterCancel returns the state after a PUT has made way for a segment.
func (y yielding) afterCancel(now time.Time, writeRate float64) yielding {
	switch {
	case y.lasts(now):
		return yielding{until: y.until}
	case y.until.IsZero() && writeRate >= busyWriteRate:
		return yielding{until: now.Add(busyYieldMax)}
	}
	return yielding{until: now.Add(yieldMax)}
}

// afterPoll returns the state after one yieldPoll between two rounds.
func (y yielding) afterPoll(uploading bool, interval time.Duration) yielding {
	if uploading {
		return yielding{y.until, max(y.spare-yieldPoll, 0)}
	}
	return yielding{y.until, min(y.spare+yieldPoll, interval)}
}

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
