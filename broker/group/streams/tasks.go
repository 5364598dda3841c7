package streams

import (
	"encoding/binary"
	"maps"
	"slices"

	"strandline/broker/group"
	"strandline/broker/group/roster"
	"strandline/internal/cluster"
)

// taskTopicID is a synthetic topic id for a subtopology's active or standby tasks, since package roster knows only
// topics.
type taskTopicID = cluster.TopicID

// taskRole says whether a task is active or standby. It is stored in the first byte of a taskTopicID. No role is 0, so
// the zero taskTopicID never identifies a subtopology.
type taskRole byte

const (
	active taskRole = iota + 1
	standby
)

func roleOf(id taskTopicID) taskRole { return taskRole(id[0]) }

func (r taskRole) setOnTopicID(id taskTopicID) taskTopicID {
	id[0] = byte(r)
	return id
}

// subtopologyIDs maps subtopology names to synthetic topic ids, and back.
type subtopologyIDs struct {
	ids  map[string]taskTopicID
	list []string
}

// add returns the synthetic topic id for a subtopology's tasks in role r, allocating an id if the subtopology is new.
func (s *subtopologyIDs) add(subtopology string, r taskRole) taskTopicID {
	id, ok := s.ids[subtopology]
	if !ok {
		if s.ids == nil {
			s.ids = map[string]taskTopicID{}
		}
		s.list = append(s.list, subtopology)
		binary.BigEndian.PutUint32(id[1:], uint32(len(s.list)))
		s.ids[subtopology] = id
	}
	return r.setOnTopicID(id)
}

func (s *subtopologyIDs) subtopology(id taskTopicID) string {
	return s.list[binary.BigEndian.Uint32(id[1:])-1]
}

// tasksToPartitions converts tasks to partitions of synthetic topics. All unknown subtopologies map to one id that no
// member holds.
func (s *subtopologyIDs) tasksToPartitions(a Assignment) roster.Assignment {
	out := roster.Assignment{}
	for r, tasks := range map[taskRole][]Task{active: a.Active, standby: a.Standby} {
		for _, t := range tasks {
			id := r.setOnTopicID(s.ids[t.Subtopology])
			out[id] = append(out[id], t.Partition)
		}
	}
	out.Normalize()
	return out
}

// partitionsToTasks converts the roster's partitions back to tasks.
func (s *subtopologyIDs) partitionsToTasks(a roster.Assignment) (out Assignment) {
	for id, partitions := range a {
		list := &out.Active
		if roleOf(id) == standby {
			list = &out.Standby
		}
		for _, p := range partitions {
			*list = append(*list, Task{s.subtopology(id), p})
		}
	}
	slices.SortFunc(out.Active, compareTasks)
	slices.SortFunc(out.Standby, compareTasks)
	return out
}

func (m *member) holdsTask(id taskTopicID, p int32) bool {
	return m.Assigned.Has(id, p) || m.Revoking.Has(id, p)
}

// reconcile moves a member towards its target. owned lists the tasks that it reports.
func (g *groupUpdate) reconcile(m *member, owned []group.TopicPartitions) {
	if m.IsStableAt(g.Target.Epoch) {
		return
	}
	var siblings []*member
	for _, other := range g.Members {
		if other != m && other.process == m.process {
			siblings = append(siblings, other)
		}
	}
	free := func(id taskTopicID, p int32) bool { // at most one member of a process may hold a task (S1)
		if by := g.Holders[id][p]; roleOf(id) == active && by != "" && by != m.ID {
			return false
		}
		return !slices.ContainsFunc(siblings, func(s *member) bool {
			return s.holdsTask(active.setOnTopicID(id), p) || s.holdsTask(standby.setOnTopicID(id), p)
		})
	}
	// A member keeps a standby task that is being promoted until the previous owner has released the active task (S2).
	target := roster.Assignment{}
	maps.Copy(target, g.Targets[m.ID])
	for id, partitions := range m.Assigned {
		if roleOf(id) == standby {
			promoted := slices.DeleteFunc(slices.Clone(target[active.setOnTopicID(id)]), func(p int32) bool {
				_, has := partitions[p]
				return !has
			})
			target[id] = slices.Sorted(slices.Values(append(promoted, target[id]...)))
		}
	}
	next := roster.Reconciler{
		Target: target,
		Epoch:  g.Target.Epoch,
		Owned:  owned,
		Free:   free,
		Reads:  func(taskTopicID) bool { return true },
	}.NextAssignment(m.CurrentAssignment)
	if next.Equal(m.CurrentAssignment) {
		return
	}
	next.Assigned = switchActiveAndStandby(next, target)
	g.putRecord(recordTypes.Current, m.ID, next)
	g.StartRevocationTimer(g.now, m)
}

// switchActiveAndStandby returns c's assigned tasks, adjusted so that a task changes role in a single step (S2): the
// standby is removed when the active task is granted, and a standby in the target is added when the active task is
// revoked.
func switchActiveAndStandby(c roster.CurrentAssignment, target roster.Assignment) roster.PartitionEpochs {
	out := roster.PartitionEpochs{}
	for id, partitions := range c.Assigned {
		for p, epoch := range partitions {
			if roleOf(id) == active {
				out.Add(id, p, epoch)
			} else if !c.Assigned.Has(active.setOnTopicID(id), p) {
				out.Add(id, p, 0)
			}
		}
	}
	for id, partitions := range c.Revoking {
		for p := range partitions {
			if roleOf(id) == active && target.Has(standby.setOnTopicID(id), p) {
				out.Add(standby.setOnTopicID(id), p, 0)
			}
		}
	}
	return out
}

// updateTargetAssignment computes the target assignment of the group's epoch (S3).
func (g *groupUpdate) updateTargetAssignment() {
	var work []subtopologyTasks
	for _, s := range g.topology.Subtopologies {
		if g.layout.problem == nil {
			work = append(work, subtopologyTasks{s.ID, g.layout.tasks[s.ID], len(s.Changelogs) > 0})
		}
	}
	ids := g.MemberIDs()
	candidates, targets := make([]assignorMember, len(ids)), make([]roster.Assignment, len(ids))
	for i, id := range ids {
		m := g.Members[id]
		var zones []KeyValue // one entry per tag key, even if the member repeats the key
		for _, key := range g.Config.ZoneTags {
			if at := slices.IndexFunc(m.tags, func(tag KeyValue) bool { return tag.Key == key }); at >= 0 {
				zones = append(zones, m.tags[at])
			}
		}
		candidates[i] = assignorMember{
			process:  m.process,
			zones:    zones,
			previous: g.names.partitionsToTasks(g.Targets[id]),
			offsets:  m.offsets,
		}
	}
	for i, a := range assign(candidates, work, g.Config.Standbys) {
		targets[i] = g.names.tasksToPartitions(a)
	}
	g.SetTargetAssignments(g.putRecord, g.now, ids, targets)
}
