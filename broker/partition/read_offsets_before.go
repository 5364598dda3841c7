package partition

import (
	"time"

	"strandline/internal/cluster"
)

// OffsetsBefore answers ListOffsets v0. It returns up to max offsets in descending order: the base offsets of the
// segments last written at or before timestamp, plus the log end offset unless timestamp is in the past. For
// LatestTimestamp the list begins at the log end, and for EarliestTimestamp at the log start. The remote tier counts as
// a single oldest segment.
func (rd *reader) OffsetsBefore(timestamp int64, max int, replica cluster.BrokerID) ([]cluster.Offset, error) {
	r, err := rd.requireLeader(cluster.NoLeaderEpoch)
	if err != nil {
		return nil, err
	}
	type place struct {
		offset   cluster.Offset
		modified time.Time
	}
	b := rd.bounds()
	if timestamp == LatestTimestamp && replica < 0 && b.highWatermark < r.epochStart {
		return nil, rd.offsetNotAvailableError(b, r)
	}
	end := b.visibleEnd(replica, false)
	places := []place{{offset: b.start}}
	for _, s := range rd.log.Segments() {
		at := place{offset: s.Base, modified: s.Modified}
		if s.Next <= b.start && s.Sealed {
			continue
		}
		if s.Base <= b.start {
			at.offset, places = b.start, places[:0]
		}
		if at.offset <= end {
			places = append(places, at)
		}
	}
	if last := places[len(places)-1]; last.offset < end {
		places = append(places, place{offset: end, modified: rd.cfg.Now()})
	}
	from := len(places) - 1
	switch timestamp {
	case LatestTimestamp:
	case EarliestTimestamp:
		from = 0
	default:
		for from >= 0 && places[from].modified.UnixMilli() > timestamp {
			from--
		}
	}
	var found []cluster.Offset
	for ; from >= 0 && len(found) < max; from-- {
		found = append(found, places[from].offset)
	}
	return found, nil
}
