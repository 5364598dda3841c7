package streams

import (
	"cmp"
	"math"
	"slices"
)

// Assignor is the name of the only assignor.
const Assignor = "sticky"

// Task is one partition of a subtopology's inputs.
type Task struct {
	Subtopology string
	Partition   int32
}

func compareTasks(a, b Task) int {
	return cmp.Or(compareIDs(a.Subtopology, b.Subtopology), cmp.Compare(a.Partition, b.Partition))
}

// Assignment is a member's tasks by role, each list sorted.
type Assignment struct{ Active, Standby []Task }

// TaskOffset is the sum of a task's changelog offsets.
type TaskOffset struct {
	Task
	Offset int64
}

// candidate is a member as the assignor sees it.
type candidate struct {
	process string
	// zones are the member's values of the client tags that standbys are spread over.
	zones    []Pair
	previous Assignment
	// offsets lists the tasks for which the member has state on disk.
	offsets []TaskOffset
}

// workload is the tasks of one subtopology. Only stateful ones get standbys.
type workload struct {
	subtopology string
	tasks       int32
	stateful    bool
}

// seat is a member with the tasks that the assignor has given it so far.
type seat struct {
	candidate
	Assignment
	host *host
	// had and has count the member's previous and new active tasks by subtopology.
	had, has map[string]int
}

func (s *seat) load() int { return len(s.Active) + len(s.Standby) }

// host is a Streams process during an assignment. Its members share one state directory.
type host struct {
	seats []*seat
	tasks int
}

// lighter orders members by task count, and then by their process's tasks per member.
func lighter(a, b *seat) int {
	return cmp.Or(cmp.Compare(a.load(), b.load()), cmp.Compare(a.host.tasks*len(b.host.seats), b.host.tasks*len(a.host.seats)))
}

// copyOf is one member's local copy of a task's state.
type copyOf struct {
	seat    *seat
	running bool
	offset  int64
}

// plan is the assignor's working state.
type plan struct {
	seats []*seat
	// owner is the previous owner of each active task.
	owner map[Task]*seat
	// copies has the members with state of each task, the most recent state first.
	copies map[Task][]copyOf
}

// assign returns a balanced target assignment for each member (S3). As far as balance
// allows, a task stays with its owner, or else goes to a process that has its state.
func assign(candidates []candidate, work []workload, standbys int) []Assignment {
	if len(candidates) == 0 {
		return nil
	}
	p := newPlan(candidates)
	for _, w := range work {
		p.spread(w)
	}
	p.level()
	p.addStandbys(work, standbys)
	targets := make([]Assignment, len(p.seats))
	for i, s := range p.seats {
		slices.SortFunc(s.Active, compareTasks)
		slices.SortFunc(s.Standby, compareTasks)
		targets[i] = s.Assignment
	}
	return targets
}

func newPlan(candidates []candidate) *plan {
	p := &plan{owner: map[Task]*seat{}, copies: map[Task][]copyOf{}}
	hosts := map[string]*host{}
	for _, c := range candidates {
		if hosts[c.process] == nil {
			hosts[c.process] = &host{}
		}
		s := &seat{candidate: c, host: hosts[c.process], had: map[string]int{}, has: map[string]int{}}
		p.seats, s.host.seats = append(p.seats, s), append(s.host.seats, s)
		state := map[Task]copyOf{}
		for _, o := range c.offsets {
			state[o.Task] = copyOf{s, false, o.Offset}
		}
		for _, t := range c.previous.Standby {
			state[t] = copyOf{s, true, state[t].offset}
		}
		for _, t := range c.previous.Active {
			p.owner[t], state[t] = s, copyOf{s, true, math.MaxInt64}
			s.had[t.Subtopology]++
		}
		for t, c := range state {
			p.copies[t] = append(p.copies[t], c)
		}
	}
	for _, copies := range p.copies {
		slices.SortStableFunc(copies, func(a, b copyOf) int { return cmp.Or(first(a.running, b.running), cmp.Compare(b.offset, a.offset)) })
	}
	return p
}

// first orders true before false.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// best returns the member that sorts first among those that pass ok, or nil.
func best(seats []*seat, ok func(*seat) bool, order func(a, b *seat) int) (found *seat) {
	for _, s := range seats {
		if ok(s) && (found == nil || order(s, found) < 0) {
			found = s
		}
	}
	return found
}

// warm returns a member that passes ok and whose process has local state of the task, or nil.
func (p *plan) warm(t Task, ok func(*seat) bool) *seat {
	for _, c := range p.copies[t] {
		if ok(c.seat) {
			return c.seat
		}
		if s := best(c.seat.host.seats, ok, lighter); s != nil {
			return s
		}
	}
	return nil
}

func (s *seat) activate(t Task) {
	s.Active = append(s.Active, t)
	s.has[t.Subtopology]++
	s.host.tasks++
}

// spread gives each member an equal share of a subtopology's active tasks, and some one more.
func (p *plan) spread(w workload) {
	share, extras := int(w.tasks)/len(p.seats), int(w.tasks)%len(p.seats)
	room := func(n int) bool { return n < share || n == share && extras > 0 }
	fits := func(s *seat) bool { return room(s.has[w.subtopology]) }
	// An owner with too many tasks gives up those that another member has state of.
	var open, wanted []Task
	for partition := range w.tasks {
		t := Task{w.subtopology, partition}
		if p.warm(t, func(s *seat) bool { return s != p.owner[t] && room(s.had[w.subtopology]) }) == nil {
			open = append(open, t)
		} else {
			wanted = append(wanted, t)
		}
	}
	open = append(open, wanted...)
	for _, choose := range []func(Task) *seat{
		func(t Task) *seat { return p.owner[t] },
		func(t Task) *seat { return p.warm(t, fits) },
		func(Task) *seat { return best(p.seats, fits, lighter) },
	} {
		open = slices.DeleteFunc(open, func(t Task) bool {
			s := choose(t)
			if s == nil || !fits(s) {
				return false
			}
			if s.has[w.subtopology] == share {
				extras--
			}
			s.activate(t)
			return true
		})
	}
}

// level moves active tasks until the members' totals differ by at most one. The fuller member
// always has more of some subtopology, so each subtopology stays spread.
func (p *plan) level() {
	for {
		from, to := slices.MaxFunc(p.seats, lighter), slices.MinFunc(p.seats, lighter)
		if from.load()-to.load() <= 1 {
			return
		}
		has := func(s *seat, t Task) bool {
			return slices.ContainsFunc(p.copies[t], func(c copyOf) bool { return c.seat.host == s.host })
		}
		movable := slices.DeleteFunc(slices.Clone(from.Active), func(t Task) bool { return from.has[t.Subtopology] <= to.has[t.Subtopology] })
		t := slices.MinFunc(movable, func(a, b Task) int {
			return cmp.Or(first(has(to, a), has(to, b)), first(p.owner[a] != from, p.owner[b] != from))
		})
		from.Active = slices.DeleteFunc(from.Active, func(other Task) bool { return other == t })
		from.has[t.Subtopology]--
		from.host.tasks--
		to.activate(t)
	}
}

// addStandbys gives each stateful task its standbys, as far as there are other processes.
func (p *plan) addStandbys(work []workload, standbys int) {
	holders := map[Task][]*seat{}
	for _, s := range p.seats {
		for _, t := range s.Active {
			holders[t] = []*seat{s}
		}
	}
	var tasks []Task
	for _, w := range work {
		for partition := int32(0); w.stateful && partition < w.tasks; partition++ {
			tasks = append(tasks, Task{w.subtopology, partition})
		}
	}
	quota := (len(holders) + len(tasks)*standbys + len(p.seats) - 1) / len(p.seats)
	elsewhere := func(t Task, s *seat) bool {
		return !slices.ContainsFunc(holders[t], func(h *seat) bool { return h.host == s.host })
	}
	// shared counts the zone tags that a member has in common with the task's holders.
	shared := func(t Task, s *seat) (n int) {
		for _, zone := range s.zones {
			if slices.ContainsFunc(holders[t], func(h *seat) bool { return slices.Contains(h.zones, zone) }) {
				n++
			}
		}
		return n
	}
	for _, choose := range []func(Task) *seat{
		func(t Task) *seat {
			return p.warm(t, func(s *seat) bool { return s.load() < quota && elsewhere(t, s) && shared(t, s) == 0 })
		},
		func(t Task) *seat {
			had := func(s *seat) bool {
				return slices.ContainsFunc(p.copies[t], func(c copyOf) bool { return c.seat == s })
			}
			return best(p.seats, func(s *seat) bool { return elsewhere(t, s) }, func(a, b *seat) int {
				return cmp.Or(cmp.Compare(shared(t, a), shared(t, b)), first(had(a) && a.load() <= quota, had(b) && b.load() <= quota), lighter(a, b))
			})
		},
	} {
		for _, t := range tasks {
			for len(holders[t]) <= standbys {
				s := choose(t)
				if s == nil {
					break
				}
				s.Standby, holders[t] = append(s.Standby, t), append(holders[t], s)
				s.host.tasks++
			}
		}
	}
}
