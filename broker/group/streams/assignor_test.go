package streams

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func processes(threads ...int) (candidates []assignorMember) {
	for p, n := range threads {
		for range n {
			candidates = append(candidates, assignorMember{process: fmt.Sprint("p", p)})
		}
	}
	return candidates
}

// reassign runs the assignor, checks S3, and makes the result the previous assignment.
func reassign(t *testing.T, candidates []assignorMember, work []subtopologyTasks, standbys int) (moved int) {
	t.Helper()
	targets := assign(candidates, work, standbys)
	active, holders, hosts := map[Task]int{}, map[Task][]string{}, map[string]bool{}
	var totals []int
	for i, target := range targets {
		for _, task := range target.Active {
			active[task]++
			if !slices.Contains(candidates[i].previous.Active, task) {
				moved++
			}
		}
		for _, task := range slices.Concat(target.Active, target.Standby) {
			require.NotContains(t, holders[task], candidates[i].process, "a process has %v twice", task)
			holders[task] = append(holders[task], candidates[i].process)
		}
		totals, hosts[candidates[i].process], candidates[i].previous = append(totals, len(target.Active)), true, target
	}
	require.LessOrEqual(t, slices.Max(totals)-slices.Min(totals), 1, "active tasks by member: %v", totals)
	all := 0
	for _, w := range work {
		copies := 1
		all += int(w.tasks)
		if w.stateful {
			copies = min(1+standbys, len(hosts))
		}
		for p := range w.tasks {
			require.Equal(t, 1, active[Task{w.subtopology, p}])
			require.Len(t, holders[Task{w.subtopology, p}], copies)
		}
		counts := make([]int, len(targets))
		for i, target := range targets {
			counts[i] = len(slices.DeleteFunc(slices.Clone(target.Active), func(task Task) bool {
				return task.Subtopology != w.subtopology
			}))
		}
		require.LessOrEqual(t, slices.Max(counts)-slices.Min(counts), 1, "tasks of %s by member: %v", w.subtopology, counts)
	}
	require.Len(t, holders, all)
	return moved
}

func TestAssignmentsAreCompleteBalancedAndSticky(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		var work []subtopologyTasks
		for i := range 1 + r.IntN(5) {
			work = append(work, subtopologyTasks{fmt.Sprint(i), 1 + r.Int32N(12), r.IntN(3) > 0})
		}
		candidates, standbys := processes(1+r.IntN(3), 1+r.IntN(3)), r.IntN(3)
		for range 8 {
			switch i := r.IntN(len(candidates)); r.IntN(4) {
			case 0:
				candidates = slices.Delete(candidates, i, min(i+1, len(candidates)-1))
			case 1:
				work[r.IntN(len(work))].tasks = 1 + r.Int32N(12)
			default:
				candidates = slices.Insert(candidates, i, assignorMember{process: fmt.Sprint("p", r.IntN(5))})
			}
			reassign(t, candidates, work, standbys)
			require.Zero(t, reassign(t, candidates, work, standbys), "seed %d: nothing has changed", seed)
		}
	}
}

func TestANewMemberTakesOnlyItsShare(t *testing.T) {
	candidates, work := processes(1, 1, 1), []subtopologyTasks{{"0", 12, true}, {"1", 12, false}}
	reassign(t, candidates, work, 1)
	require.Equal(t, 6, reassign(t, append(candidates, assignorMember{process: "new"}), work, 1))
}

func TestTasksOfALostProcessGoToTheirStandbys(t *testing.T) {
	candidates, work := processes(2, 2, 2), []subtopologyTasks{{"0", 12, true}}
	reassign(t, candidates, work, 1)
	left := candidates[2:]
	had := map[string][]Task{}
	for _, c := range left {
		had[c.process] = slices.Concat(had[c.process], c.previous.Active, c.previous.Standby)
	}
	require.Equal(t, 4, reassign(t, left, work, 1))
	for _, c := range left {
		require.Subset(t, had[c.process], c.previous.Active)
	}
}

func TestARestartedProcessGetsTheTasksOnItsDisk(t *testing.T) {
	candidates, work := processes(1), []subtopologyTasks{{"0", 4, true}}
	reassign(t, candidates, work, 0)
	candidates = append(candidates, assignorMember{
		process: "back",
		offsets: []TaskOffset{{Task{"0", 0}, 7}, {Task{"0", 2}, 9}, {Task{"gone", 0}, 1}},
	})
	reassign(t, candidates, work, 0)
	require.Equal(t, []Task{{"0", 0}, {"0", 2}}, candidates[1].previous.Active)
}

func TestFewTasksAreSpreadOverProcesses(t *testing.T) {
	candidates := processes(4, 4)
	reassign(t, candidates, []subtopologyTasks{{"0", 4, false}}, 0)
	require.Len(t, slices.DeleteFunc(candidates[:4], func(c assignorMember) bool { return len(c.previous.Active) == 0 }),
		2)
}

func TestStandbysGoToAnotherZone(t *testing.T) {
	candidates := processes(1, 1, 1, 1)
	for i := range candidates {
		candidates[i].zones = []KeyValue{{"zone", fmt.Sprint(i / 2)}}
	}
	reassign(t, candidates, []subtopologyTasks{{"0", 8, true}}, 1)
	for _, zone := range [][]assignorMember{candidates[:2], candidates[2:]} {
		tasks := slices.Concat(zone[0].previous.Active, zone[0].previous.Standby, zone[1].previous.Active,
			zone[1].previous.Standby)
		slices.SortFunc(tasks, compareTasks)
		require.Len(t, slices.Compact(tasks), 8)
	}
}

func BenchmarkAssignTheLargestTopology(b *testing.B) {
	candidates := processes(slices.Repeat([]int{4}, 50)...)
	var work []subtopologyTasks
	for i := range 100 {
		work = append(work, subtopologyTasks{fmt.Sprint(i), topologyTasksMax / 100, true})
	}
	for b.Loop() {
		assign(candidates, work, 2)
	}
}
