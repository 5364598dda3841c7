package groupcoord

import (
	"time"

	"strandline/broker/group"
)

// entry is a group in memory, with its timer and its metric labels.
type entry struct {
	id    string
	group liveGroup

	due   time.Time
	place int // position in the timer heap, or -1

	counted counted
}

// counted are the type and state under which a group is counted in the metrics.
type counted struct {
	typ   group.Type
	state group.State
}

// find returns a group from memory or from the view. It returns nil for an unknown group,
// and for an id that has only offsets.
func (s *shard) find(now time.Time, id string) (*entry, error) {
	if e := s.groups[id]; e != nil {
		return e, nil
	}
	if !s.stored.maybe(id) {
		return nil, nil
	}
	g, err := s.load(now, id)
	if g == nil {
		return nil, err
	}
	return s.insert(id, g), nil
}

// load rebuilds a group from its records. It returns nil if there are none, or on an error.
func (s *shard) load(now time.Time, id string) (liveGroup, error) {
	for _, k := range kinds {
		records, err := k.read(s.reader, id)
		if err != nil {
			return nil, err
		}
		if len(records) > 0 {
			return k.load(s.g, now, id, records)
		}
	}
	return nil, nil
}

// insert keeps a group in memory, until keepOrEvict finds it idle.
func (s *shard) insert(id string, g liveGroup) *entry {
	e := &entry{id: id, group: g, place: -1}
	s.groups[id] = e
	s.timers.set(e, g.Deadline())
	return e
}

// remove drops a group from memory.
func (s *shard) remove(e *entry) {
	if s.groups[e.id] != e {
		return
	}
	delete(s.groups, e.id)
	s.timers.set(e, time.Time{})
	s.g.counts.count(&e.counted, counted{})
}

// keepOrEvict runs after each event of a group, and evicts the group from memory if it is
// idle. e may be nil.
func (s *shard) keepOrEvict(e *entry) {
	if e == nil || s.groups[e.id] != e {
		return
	}
	if e.group.Idle() {
		s.remove(e)
		return
	}
	s.timers.set(e, e.group.Deadline())
	l := e.group.Listed()
	s.g.counts.count(&e.counted, counted{l.Type, l.State})
}

// as returns the entry's group if e is not nil and the group is a T. It is for requests
// that belong to one protocol.
func as[T any](e *entry) (g T, ok bool) {
	if e != nil {
		g, ok = e.group.(T)
	}
	return g, ok
}
