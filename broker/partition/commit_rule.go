package partition

import (
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// commitState is what decides the watermarks, apart from the followers' progress and the transactions.
type commitState struct {
	attached, leading bool
	belowMinISR       bool // set only on a leader
	onlySynced        bool // see syncsEveryAppend
	cutting           bool // the log is being truncated, so the transactions are stale

	highWatermark, lastStable cluster.Offset
	start, flushed, end       cluster.Offset // of the log
	leaderMark                cluster.Offset // on a follower: the leader's high watermark
}

// nextWatermarks returns the high watermark and the last stable offset that s allows. Neither is lower than in s.
func (s *commitState) nextWatermarks(isr *isrTracker, txns *producerstate.UnstableTxns) (mark, stable cluster.Offset) {
	mark = max(s.highWatermark, s.committedEnd(isr))
	if s.cutting {
		return mark, s.lastStable
	}
	// A transaction whose first records are deleted holds the last stable offset at the log start.
	decided := max(txns.LastStableOffset(mark), s.start)
	return mark, max(s.lastStable, min(mark, decided))
}

// committedEnd returns an offset below which all records are committed. It may be below the high watermark.
func (s *commitState) committedEnd(isr *isrTracker) cluster.Offset {
	switch {
	case s.attached && s.leading:
		return s.end
	case s.attached:
		// A follower's catalog may be ahead of its leader's, which would refuse a consumer that had read further.
		return min(s.end, s.leaderMark)
	case !s.leading:
		return s.leaderMark
	case s.belowMinISR:
		return s.highWatermark // the eligible leader replicas must keep all that is committed (KIP-966)
	case s.onlySynced:
		return isr.replicatedOffset(min(s.end, s.flushed)) // only synced records count (P2)
	}
	return isr.replicatedOffset(s.end)
}
