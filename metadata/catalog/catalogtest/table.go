// Package catalogtest has a catalog.Reader in memory, for tests.
package catalogtest

import (
	"iter"
	"slices"
	"sort"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// Table holds one partition in memory. The zero value is not usable; see NewTable.
type Table struct {
	Summary catalog.Summary
	// Reads counts the segments that All and LiveFrom have handed out.
	Reads int
	live  []cluster.SegmentID // by base offset
	byID  map[cluster.SegmentID]catalog.Segment
}

// NewTable returns an empty partition.
func NewTable() *Table {
	return &Table{Summary: catalog.NewSummary(), byID: map[cluster.SegmentID]catalog.Segment{}}
}

// Commit applies the edit's writes to the table.
func (t *Table) Commit(e catalog.Edit) {
	t.Summary = e.Summary
	for _, id := range e.Delete {
		t.removeFromLiveList(id)
		delete(t.byID, id)
	}
	for _, s := range e.Put {
		t.removeFromLiveList(s.ID)
		t.byID[s.ID] = s
		if s.State == catalog.Live {
			t.live = slices.Insert(t.live, t.firstLiveIndexAtOrAfter(s.Base), s.ID)
		}
	}
}

func (t *Table) removeFromLiveList(id cluster.SegmentID) {
	if s, ok := t.byID[id]; ok && s.State == catalog.Live {
		at := t.firstLiveIndexAtOrAfter(s.Base)
		copy(t.live[1:], t.live[:at]) // most segments leave at the front
		t.live = t.live[1:]
	}
}

// firstLiveIndexAtOrAfter is the index of the first live segment that starts at or after o.
func (t *Table) firstLiveIndexAtOrAfter(o cluster.Offset) int {
	return sort.Search(len(t.live), func(i int) bool { return t.byID[t.live[i]].Base >= o })
}

// All gives every segment, by base offset and then by id.
func (t *Table) All() []catalog.Segment {
	all := make([]catalog.Segment, 0, len(t.byID))
	for _, s := range t.byID {
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b catalog.Segment) int {
		if a.Base != b.Base {
			return int(max(-1, min(1, a.Base-b.Base)))
		}
		return slices.Compare(a.ID[:], b.ID[:])
	})
	t.Reads += len(all)
	return all
}

// NonLive gives the segments that are not live, by id and from the given id on.
func (t *Table) NonLive(from cluster.SegmentID) (list []catalog.Segment) {
	var ids []cluster.SegmentID
	for id, s := range t.byID {
		if s.State != catalog.Live && slices.Compare(id[:], from[:]) >= 0 {
			ids = append(ids, id)
		}
	}
	slices.SortFunc(ids, func(a, b cluster.SegmentID) int { return slices.Compare(a[:], b[:]) })
	for _, id := range ids {
		list = append(list, t.byID[id])
	}
	return list
}

// Segment implements catalog.Reader.
func (t *Table) Segment(id cluster.SegmentID) (catalog.Segment, bool, error) {
	s, ok := t.byID[id]
	return s, ok, nil
}

// LiveAtOrBefore implements catalog.Reader.
func (t *Table) LiveAtOrBefore(o cluster.Offset) (catalog.Segment, bool, error) {
	at := sort.Search(len(t.live), func(i int) bool { return t.byID[t.live[i]].Base > o })
	if at == 0 {
		return catalog.Segment{}, false, nil
	}
	return t.byID[t.live[at-1]], true, nil
}

// LiveFrom implements catalog.Reader.
func (t *Table) LiveFrom(o cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		for _, id := range t.live[t.firstLiveIndexAtOrAfter(o):] {
			t.Reads++
			if !yield(t.byID[id], nil) {
				return
			}
		}
	}
}
