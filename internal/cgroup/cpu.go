package cgroup

import (
	"io/fs"
	"path"
)

// Throttling counts the periods in which a group with a CPU limit ran, and those in which it reached the limit.
type Throttling struct{ Periods, Throttled int64 }

// CPUThrottling returns the counts of the process's group and its visible ancestors, by directory. Any of them can stop
// the process.
func CPUThrottling(root fs.FS) map[string]Throttling {
	g, ok := Own(root, "cpu")
	if !ok {
		return nil
	}
	all := map[string]Throttling{}
	for _, dir := range g.withAncestors() {
		file := path.Join(dir, "cpu.stat")
		all[dir] = Throttling{
			Periods:   readNumber(root, file, "nr_periods "),
			Throttled: readNumber(root, file, "nr_throttled "),
		}
	}
	return all
}
