package config

import (
	"maps"
	"math"
	"strconv"
)

const (
	requestMemoryKey = "queued.max.request.bytes"
	cacheMemoryKey   = "remote.cache.memory.bytes"

	// defaultRequestMemoryMax gives a class of requests 384 MiB.
	defaultRequestMemoryMax = 960 << 20
)

// FittedTo returns the settings with defaults that suit a cgroup's memory limit and the machine's memory. Either is 0 if
// it is unknown. The budget of requests grows to a quarter of the memory. That budget and the remote cache each take at
// most a quarter of the cgroup's limit.
func (b Broker) FittedTo(container, machine int64) Broker {
	if container == 0 {
		container = math.MaxInt64
	} else if machine == 0 {
		machine = container
	}
	fitted := b
	fitted.Static = map[string]string{}
	maps.Copy(fitted.Static, b.Static)
	fit := func(key string, field *int64, bytes int64) {
		if _, set := b.Static[key]; !set && bytes != *field {
			*field = bytes
			fitted.Static[key] = strconv.FormatInt(bytes, 10) // for DescribeConfigs
		}
	}
	grown := max(b.QueuedRequestBytes, min(machine/4, defaultRequestMemoryMax))
	fit(requestMemoryKey, &fitted.QueuedRequestBytes, min(grown, container/4))
	fitted.SlowSenderBytes = max(fitted.QueuedRequestBytes-b.QueuedRequestBytes, 0)
	shrunk := min(b.Cache.MemoryBytes, container/4)
	fit(cacheMemoryKey, &fitted.Cache.MemoryBytes, max(shrunk, 4*b.roundedChunkBytes()))
	return fitted
}

// roundedChunkBytes returns the size of a chunk in the remote cache, which is a multiple of 1 MiB.
func (b Broker) roundedChunkBytes() int64 {
	const unit = 1 << 20
	return (b.Cache.ChunkBytes + unit - 1) / unit * unit
}

// HeapLimit returns Go's soft memory limit within a cgroup's limit. It leaves a tenth for the program's code and the
// kernel's socket buffers. It also leaves room for the remote cache, which is outside Go's heap.
func (b Broker) HeapLimit(container int64) int64 {
	return max(container-container/10-b.Cache.MemoryBytes, container/2)
}
