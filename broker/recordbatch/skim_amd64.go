package recordbatch

import "math"

// skimLoop is the loop of skimPortable in assembly. It takes numbers of up to three bytes,
// and leaves the records in the last skimBytes of p.
//
//go:noescape
func skimLoop(s *skimming, p []byte)

// skimming is the state of skimLoop.
type skimming struct {
	pos, index, count int
	// Timestamps are relative to the batch's first.
	deltaLow, deltaHigh, deltaMax int
	keysRequired                  int // 1 or 0
	largestBytes                  int
}

// skimDeltaMax bounds a timestamp delta of three bytes.
const skimDeltaMax = 1 << 20

// skim has the contract of skimPortable.
func (e *examination) skim(p []byte, pos int, index, count int32) (int, int32) {
	first := e.times.first
	if e.times.logAppendTime || e.bounds.brokerOnly || first < math.MinInt64+skimDeltaMax || first > math.MaxInt64-skimDeltaMax {
		return pos, index
	}
	low, high := max(e.bounds.low, first-skimDeltaMax), min(e.bounds.high, first+skimDeltaMax)
	if low > high {
		return pos, index
	}
	s := skimming{pos: pos, index: int(index), count: int(count), deltaLow: int(low - first), deltaHigh: int(high - first)}
	if e.keysRequired {
		s.keysRequired = 1
	}
	if skimLoop(&s, p); s.index > int(index) {
		e.MaxTimestamp, e.largestBytes = max(e.MaxTimestamp, first+int64(s.deltaMax)), max(e.largestBytes, s.largestBytes)
	}
	return s.pos, int32(s.index)
}
