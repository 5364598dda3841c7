package archive

import (
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// stallTime is how long the decided records must end at one offset before a part of a
// segment is uploaded. Followers usually have the whole segment within milliseconds.
const stallTime = 500 * time.Millisecond

// stallDetector notices that the end of a sealed segment stays undecided. Followers with
// full disks cannot copy that end before the store has the records that they hold.
type stallDetector struct {
	at    cluster.Offset
	since time.Time
}

// decidedPart returns the decided part of the next segment, once it is urgent and has
// stopped growing. It is for a leader that has no whole segment to offer.
func (w *stallDetector) decidedPart(s uploadState, st partition.Status) []locallog.SegmentInfo {
	from, end := max(s.summary.RemoteEnd, st.LogStartOffset), st.LastStableOffset
	if w.at != end || s.now.Before(w.since) {
		*w = stallDetector{at: end, since: s.now}
	}
	if from >= min(end, s.urgentBelow) || s.now.Sub(w.since) < stallTime || s.summary.Importing() || st.LeaderEpoch != s.epoch {
		return nil
	}
	for _, segment := range st.Segments {
		if segment.Sealed && segment.Base <= from && end < segment.Next && segment.Next <= st.FlushedOffset {
			segment.Next = end
			return []locallog.SegmentInfo{segment}
		}
	}
	return nil
}
