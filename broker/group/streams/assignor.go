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
	return cmp.Or(compareSubtopologyIDs(a.Subtopology, b.Subtopology), cmp.Compare(a.Partition, b.Partition))
}

// Assignment is a member's tasks by role, each list sorted.
type Assignment struct{ Active, Standby []Task }

// TaskOffset is the sum of a task's changelog offsets.
type TaskOffset struct {
	Task
	Offset int64
}

// assignorMember is a member as the assignor sees it.
type assignorMember struct {
	process string
	// zones holds the member's client tags for rack-aware placement of standby tasks.
	zones    []KeyValue
	previous Assignment
	// offsets lists the tasks for which the member has state on disk.
	offsets []TaskOffset
}

// subtopologyTasks holds a subtopology's task count and whether it is stateful. Only stateful tasks get standby
// replicas.
type subtopologyTasks struct {
	subtopology string
	tasks       int32
	stateful    bool
}

// memberPlan is a member with the tasks that the assignor has given it so far.
type memberPlan struct {
	assignorMember
	Assignment
	host *processPlan
	// had and has count the member's previous and new active tasks by subtopology.
	had, has map[string]int
}

func (m *memberPlan) taskCount() int { return len(m.Active) + len(m.Standby) }

// processPlan is a Streams process during an assignment. Its members share one state directory.
type processPlan struct {
	members []*memberPlan
	tasks   int
}

// compareLoad orders members by task count, and then by their process's tasks per member.
func compareLoad(a, b *memberPlan) int {
	return cmp.Or(cmp.Compare(a.taskCount(), b.taskCount()),
		cmp.Compare(a.host.tasks*len(b.host.members), b.host.tasks*len(a.host.members)))
}

// localTaskState is one member's local copy of a task's state.
type localTaskState struct {
	member  *memberPlan
	running bool
	offset  int64
}

// assignmentPlan is the assignor's working state.
type assignmentPlan struct {
	members []*memberPlan
	// owner is the previous owner of each active task.
	owner map[Task]*memberPlan
	// copies has the members with state of each task, the most recent state first.
	copies map[Task][]localTaskState
}

// assign returns a balanced target assignment for each member (S3). As far as balance
// allows, a task stays with its owner, or else goes to a process that has its state.
func assign(candidates []assignorMember, work []subtopologyTasks, standbys int) []Assignment {
	if len(candidates) == 0 {
		return nil
	}
	p := newAssignmentPlan(candidates)
	for _, w := range work {
		p.spreadActiveTasks(w)
	}
	p.balanceActiveTasks()
	p.addStandbys(work, standbys)
	targets := make([]Assignment, len(p.members))
	for i, s := range p.members {
		slices.SortFunc(s.Active, compareTasks)
		slices.SortFunc(s.Standby, compareTasks)
		targets[i] = s.Assignment
	}
	return targets
}

func newAssignmentPlan(candidates []assignorMember) *assignmentPlan {
	p := &assignmentPlan{owner: map[Task]*memberPlan{}, copies: map[Task][]localTaskState{}}
	hosts := map[string]*processPlan{}
	for _, c := range candidates {
		if hosts[c.process] == nil {
			hosts[c.process] = &processPlan{}
		}
		s := &memberPlan{assignorMember: c, host: hosts[c.process], had: map[string]int{}, has: map[string]int{}}
		p.members, s.host.members = append(p.members, s), append(s.host.members, s)
		state := map[Task]localTaskState{}
		for _, o := range c.offsets {
			state[o.Task] = localTaskState{s, false, o.Offset}
		}
		for _, t := range c.previous.Standby {
			state[t] = localTaskState{s, true, state[t].offset}
		}
		for _, t := range c.previous.Active {
			p.owner[t], state[t] = s, localTaskState{s, true, math.MaxInt64}
			s.had[t.Subtopology]++
		}
		for t, c := range state {
			p.copies[t] = append(p.copies[t], c)
		}
	}
	for _, copies := range p.copies {
		slices.SortStableFunc(copies, func(a, b localTaskState) int {
			return cmp.Or(compareTrueFirst(a.running, b.running), cmp.Compare(b.offset, a.offset))
		})
	}
	return p
}

// compareTrueFirst orders true before false.
func compareTrueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// bestMember returns the eligible member that sorts first, or nil.
func bestMember(
	members []*memberPlan, eligible func(*memberPlan) bool, order func(a, b *memberPlan) int,
) (found *memberPlan) {
	for _, s := range members {
		if eligible(s) && (found == nil || order(s, found) < 0) {
			found = s
		}
	}
	return found
}

// memberWithState returns an eligible member whose process has local state for the task, or nil.
func (p *assignmentPlan) memberWithState(t Task, eligible func(*memberPlan) bool) *memberPlan {
	for _, c := range p.copies[t] {
		if eligible(c.member) {
			return c.member
		}
		if s := bestMember(c.member.host.members, eligible, compareLoad); s != nil {
			return s
		}
	}
	return nil
}

func (m *memberPlan) addActiveTask(t Task) {
	m.Active = append(m.Active, t)
	m.has[t.Subtopology]++
	m.host.tasks++
}

// spreadActiveTasks divides a subtopology's active tasks among the members, so that their counts differ by at most one.
func (p *assignmentPlan) spreadActiveTasks(w subtopologyTasks) {
	share, extras := int(w.tasks)/len(p.members), int(w.tasks)%len(p.members)
	room := func(n int) bool { return n < share || (n == share && extras > 0) }
	fits := func(s *memberPlan) bool { return room(s.has[w.subtopology]) }
	// A member with too many tasks gives up those for which another member has local state.
	var open, wanted []Task
	for partition := range w.tasks {
		t := Task{w.subtopology, partition}
		if p.memberWithState(t, func(s *memberPlan) bool { return s != p.owner[t] && room(s.had[w.subtopology]) }) == nil {
			open = append(open, t)
		} else {
			wanted = append(wanted, t)
		}
	}
	open = append(open, wanted...)
	for _, choose := range []func(Task) *memberPlan{
		func(t Task) *memberPlan { return p.owner[t] },
		func(t Task) *memberPlan { return p.memberWithState(t, fits) },
		func(Task) *memberPlan { return bestMember(p.members, fits, compareLoad) },
	} {
		open = slices.DeleteFunc(open, func(t Task) bool {
			s := choose(t)
			if s == nil || !fits(s) {
				return false
			}
			if s.has[w.subtopology] == share {
				extras--
			}
			s.addActiveTask(t)
			return true
		})
	}
}

// balanceActiveTasks moves active tasks until the members' totals differ by at most one. Subtopologies stay evenly
// spread, because a member with more tasks in total always has a surplus in some subtopology.
func (p *assignmentPlan) balanceActiveTasks() {
	for {
		from, to := slices.MaxFunc(p.members, compareLoad), slices.MinFunc(p.members, compareLoad)
		if from.taskCount()-to.taskCount() <= 1 {
			return
		}
		has := func(s *memberPlan, t Task) bool {
			return slices.ContainsFunc(p.copies[t], func(c localTaskState) bool { return c.member.host == s.host })
		}
		movable := slices.DeleteFunc(slices.Clone(from.Active), func(t Task) bool {
			return from.has[t.Subtopology] <= to.has[t.Subtopology]
		})
		t := slices.MinFunc(movable, func(a, b Task) int {
			return cmp.Or(compareTrueFirst(has(to, a), has(to, b)), compareTrueFirst(p.owner[a] != from, p.owner[b] != from))
		})
		from.Active = slices.DeleteFunc(from.Active, func(other Task) bool { return other == t })
		from.has[t.Subtopology]--
		from.host.tasks--
		to.addActiveTask(t)
	}
}

// addStandbys assigns the standby replicas of each stateful task, limited by the number of other processes.
func (p *assignmentPlan) addStandbys(work []subtopologyTasks, standbys int) {
	holders := map[Task][]*memberPlan{}
	for _, s := range p.members {
		for _, t := range s.Active {
			holders[t] = []*memberPlan{s}
		}
	}
	var tasks []Task
	for _, w := range work {
		for partition := int32(0); w.stateful && partition < w.tasks; partition++ {
			tasks = append(tasks, Task{w.subtopology, partition})
		}
	}
	quota := (len(holders) + len(tasks)*standbys + len(p.members) - 1) / len(p.members)
	elsewhere := func(t Task, s *memberPlan) bool {
		return !slices.ContainsFunc(holders[t], func(h *memberPlan) bool { return h.host == s.host })
	}
	// shared counts the zone tags that a member has in common with the task's holders.
	shared := func(t Task, s *memberPlan) (n int) {
		for _, zone := range s.zones {
			if slices.ContainsFunc(holders[t], func(h *memberPlan) bool { return slices.Contains(h.zones, zone) }) {
				n++
			}
		}
		return n
	}
	for _, choose := range []func(Task) *memberPlan{
		func(t Task) *memberPlan {
			return p.memberWithState(t, func(s *memberPlan) bool {
				return s.taskCount() < quota && elsewhere(t, s) && shared(t, s) == 0
			})
		},
		func(t Task) *memberPlan {
			had := func(s *memberPlan) bool {
				return slices.ContainsFunc(p.copies[t], func(c localTaskState) bool { return c.member == s })
			}
			return bestMember(p.members, func(s *memberPlan) bool { return elsewhere(t, s) }, func(a, b *memberPlan) int {
				return cmp.Or(cmp.Compare(shared(t, a), shared(t, b)),
					compareTrueFirst(had(a) && a.taskCount() <= quota, had(b) && b.taskCount() <= quota), compareLoad(a, b))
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
