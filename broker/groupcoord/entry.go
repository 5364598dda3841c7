package groupcoord

import (
	"time"

	"strandline/broker/group"
)

// groupEntry is a group in memory, with its timer and its metric labels.
type groupEntry struct {
	id    string
	group liveGroup

	due       time.Time
	heapIndex int // position in the timer heap, or -1

	counted metricLabels
}

// metricLabels are the type and state under which a group is counted in the metrics.
type metricLabels struct {
	typ   group.Type
	state group.State
}

// findOrLoadGroup returns a group from memory or from the view. It returns nil for an unknown group,
// and for an id that has only offsets.
func (s *shard) findOrLoadGroup(now time.Time, id string) (*groupEntry, error) {
	if e := s.groups[id]; e != nil {
		return e, nil
	}
	if !s.stored.mayContain(id) {
		return nil, nil
	}
	g, err := s.loadGroup(now, id)
	if g == nil {
		return nil, err
	}
	return s.insert(id, g), nil
}

// loadGroup rebuilds a group from its records. It returns nil if there are none, or on an error.
func (s *shard) loadGroup(now time.Time, id string) (liveGroup, error) {
	for _, k := range groupKinds {
		records, err := k.readGroupRecords(s.reader, id)
		if err != nil {
			return nil, err
		}
		if len(records) > 0 {
			return k.load(s.g, now, id, records)
		}
	}
	return nil, nil
}

// insert keeps a group in memory, until rescheduleOrEvictGroup finds it idle.
func (s *shard) insert(id string, g liveGroup) *groupEntry {
	e := &groupEntry{id: id, group: g, heapIndex: -1}
	s.groups[id] = e
	s.timers.set(e, g.Deadline())
	return e
}

// remove drops a group from memory.
func (s *shard) remove(e *groupEntry) {
	if s.groups[e.id] != e {
		return
	}
	delete(s.groups, e.id)
	s.timers.set(e, time.Time{})
	s.g.counts.updateGroupLabels(&e.counted, metricLabels{})
}

// rescheduleOrEvictGroup evicts an idle group from memory, or else updates its timer and metrics. It is called after
// each request or timer that the group handles. e may be nil.
func (s *shard) rescheduleOrEvictGroup(e *groupEntry) {
	if e == nil || s.groups[e.id] != e {
		return
	}
	if e.group.Idle() {
		s.remove(e)
		return
	}
	s.timers.set(e, e.group.Deadline())
	l := e.group.Listing()
	s.g.counts.updateGroupLabels(&e.counted, metricLabels{l.Type, l.State})
}

// groupAs returns the entry's group if e is not nil and the group is a T. It is for requests
// that belong to one protocol.
func groupAs[T any](e *groupEntry) (g T, ok bool) {
	if e != nil {
		g, ok = e.group.(T)
	}
	return g, ok
}
