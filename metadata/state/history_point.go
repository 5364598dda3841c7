package state

import (
	"slices"

	"strandline/metadata/image"
)

// Point names the last command of h. It leaves HistoryPoint.Restores unset.
func (h History) Point() image.HistoryPoint {
	p := image.HistoryPoint{Index: h.Applied}
	for i, m := range h.Marks {
		if m.beginsEpoch() {
			p.EpochStart, p.EpochSum = m.Index, m.Sum
		} else if i == 0 {
			p.EpochStart = m.Index
		}
	}
	return p
}

// HasLost reports whether h has gone on without the command at p. known is false if p is older than the marks.
// h must have caught up with the quorum since p was taken.
//
// The answer does not change as h grows, because every start of a whole cluster begins a controller epoch.
func (h History) HasLost(p image.HistoryPoint) (lost, known bool) {
	if len(h.Marks) == 0 || p.Index == 0 {
		return false, false
	}
	endsEpochEarlier := func(m HistoryMark) bool {
		return m.beginsEpoch() && m.Index > p.EpochStart && m.Previous < p.Index
	}
	if slices.ContainsFunc(h.Marks, endsEpochEarlier) {
		return true, true
	}
	first := h.Marks[0].Index
	if p.EpochSum == 0 || p.EpochStart <= first {
		return p.Index > h.Applied, p.Index >= first
	}
	beginsSameEpoch := func(m HistoryMark) bool { return m.Index == p.EpochStart && m.Sum == p.EpochSum }
	return !slices.ContainsFunc(h.Marks, beginsSameEpoch), true
}

// beginsEpoch is false for a refused command, and for a mark that only says where a history begins.
func (m HistoryMark) beginsEpoch() bool { return !m.Refused && m.Previous < m.Index }
