package serve

import (
	"cmp"
	"log/slog"
	"os"
	"runtime/debug"

	"strandline/internal/cgroup"
	"strandline/metadata/config"
)

// fitToMemory fits b to the memory of the machine and of the process's cgroup. It sets Go's memory limit below the
// cgroup's, unless GOMEMLIMIT has set one. It returns the memory that the process can use, or 0 if that is unknown.
func fitToMemory(b *config.Broker, logger *slog.Logger) (memoryBytes int64) {
	root := os.DirFS("/")
	limit := cgroup.MemoryLimit(root)
	machine := cgroup.MachineMemory(root)
	*b = b.FittedTo(limit, machine)
	if limit == 0 {
		return machine
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(b.HeapLimit(limit))
	}
	logMemoryLimits(b, limit, debug.SetMemoryLimit(-1), logger)
	return min(limit, cmp.Or(machine, limit))
}

// logMemoryLimits also warns if the operator's own values let the heap and the remote cache reach the cgroup's limit.
func logMemoryLimits(b *config.Broker, limit, heapLimit int64, logger *slog.Logger) {
	logger.Info("a cgroup limits the memory", "bytes", limit, "go_memory_limit", heapLimit,
		"queued.max.request.bytes", b.QueuedRequestBytes, "remote.cache.memory.bytes", b.Cache.MemoryBytes)
	readsStore := b.Static["remote.store.url"] != "" || b.Static["remote.attach.url"] != ""
	if readsStore && heapLimit >= limit-b.Cache.MemoryBytes {
		logger.Warn("the heap and the remote cache can reach the cgroup's limit, where the kernel ends the process: "+
			"lower remote.cache.memory.bytes or GOMEMLIMIT, or raise the limit",
			"bytes", limit, "go_memory_limit", heapLimit, "remote.cache.memory.bytes", b.Cache.MemoryBytes)
	}
}
