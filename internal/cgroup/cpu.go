package cgroup

import (
	"fmt"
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

// CPULimit returns how many CPUs' worth of time the process's group and its visible ancestors allow, or 0 without a
// limit.
func CPULimit(root fs.FS) (cpus float64) {
	g, ok := Own(root, "cpu")
	if !ok {
		return 0
	}
	for _, dir := range g.withAncestors() {
		quota, period := g.cpuQuota(root, dir)
		if quota <= 0 || period <= 0 {
			continue
		}
		if limit := float64(quota) / float64(period); cpus == 0 || limit < cpus {
			cpus = limit
		}
	}
	return cpus
}

// cpuQuota returns the CPU time that the group in dir may use in each period. Without a limit, quota is 0 or less.
func (g Group) cpuQuota(root fs.FS, dir string) (quota, period int64) {
	if g.version1 {
		quota = readNumber(root, path.Join(dir, "cpu.cfs_quota_us"), "")
		period = readNumber(root, path.Join(dir, "cpu.cfs_period_us"), "")
		return quota, period
	}
	text, _ := fs.ReadFile(root, path.Join(dir, "cpu.max"))
	_, _ = fmt.Sscan(string(text), &quota, &period) // the word "max" leaves both 0
	return quota, period
}
