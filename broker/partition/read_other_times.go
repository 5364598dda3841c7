package partition

import (
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// TimeQuery is the argument of RuleOutTimes.
type TimeQuery = segment.TimeQuery

// RuleOutTimes answers a query for the committed offsets that a leader serves from its disk. Any other replica skips
// nothing. If the query gets late, it returns false and the offset from which to ask again.
func (rd *reader) RuleOutTimes(q TimeQuery) (resume cluster.Offset, answered bool) {
	rd.log.moving.RLock() // also keeps a truncation from replacing the batches meanwhile
	defer rd.log.moving.RUnlock()
	if _, err := rd.requireLeader(cluster.NoLeaderEpoch); err != nil {
		return q.End, true
	}
	q.From, q.End = max(q.From, rd.firstLocalReadOffset()), min(q.End, rd.bounds().highWatermark)
	// The segment before a lost one seems to reach across its offsets, but says nothing about their records.
	for _, hole := range append(rd.log.LostRanges(), rd.log.raw().Holes()...) {
		if hole.To > q.From {
			q.End = min(q.End, hole.From)
		}
	}
	return rd.log.raw().RuleOutTimes(q)
}
