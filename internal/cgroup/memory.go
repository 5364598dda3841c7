package cgroup

import (
	"io/fs"
	"path"
	"slices"
)

// noLimit is below the value by which version 1 says that there is no limit. That value depends on the page size.
const noLimit = 1 << 62

// MemoryLimitFile returns the name of the file with a group's hard limit.
func (g Group) MemoryLimitFile() string {
	if g.version1 {
		return "memory.limit_in_bytes"
	}
	return "memory.max"
}

// MemoryLimit returns the lowest limit of the process's group and its ancestors, or 0 if it finds none. memory.high
// counts too, because the kernel stalls a process above it.
func MemoryLimit(root fs.FS) int64 {
	g, ok := Own(root, "memory")
	if !ok {
		return 0
	}
	// Version 1 also tells the limit of ancestors that a container cannot see. Amazon ECS sets a task's limit there.
	limits := []int64{readNumber(root, path.Join(g.Dir, "memory.stat"), "hierarchical_memory_limit ")}
	for _, dir := range g.withAncestors() {
		for _, name := range []string{g.MemoryLimitFile(), "memory.high"} {
			limits = append(limits, readNumber(root, path.Join(dir, name), ""))
		}
	}
	limits = slices.DeleteFunc(limits, func(limit int64) bool { return limit <= 0 || limit >= noLimit })
	if len(limits) == 0 {
		return 0
	}
	return slices.Min(limits)
}

// MachineMemory returns the bytes of memory that all groups share, or 0 if that is unknown.
func MachineMemory(root fs.FS) int64 { return readNumber(root, "proc/meminfo", "MemTotal:") << 10 }
