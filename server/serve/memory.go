package serve

import (
	"log/slog"
	"os"
	"runtime/debug"

	"strandline/internal/cgroup"
	"strandline/metadata/config"
)

// fitToMemory fits b to the memory of the machine and of the process's cgroup. It sets Go's memory limit below the
// cgroup's, unless GOMEMLIMIT has set one.
func fitToMemory(b *config.Broker, logger *slog.Logger) {
	root := os.DirFS("/")
	limit := cgroup.MemoryLimit(root)
	*b = b.FittedTo(limit, cgroup.MachineMemory(root))
	if limit == 0 {
		return
	}
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(b.HeapLimit(limit))
	}
	logMemoryLimits(b, limit, debug.SetMemoryLimit(-1), logger)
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
