package cgroup

import (
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestMemoryLimit(t *testing.T) {
	const (
		v2     = "1 0 0:1 / /cg rw shared:4 - cgroup2 cgroup2 rw\n"
		v1     = "2 0 0:2 / /mem rw - cgroup cgroup rw,memory\n"
		docker = "2 0 0:2 /docker/a /mem ro - cgroup cgroup rw,cpu,memory\n"
	)
	type files = map[string]string
	for name, c := range map[string]struct {
		groups, mounts string
		files          files
		want           int64
	}{
		"no cgroups":    {},
		"a container":   {"0::/", v2, files{"cg/memory.max": "100"}, 100},
		"no limit":      {"0::/", v2, files{"cg/memory.max": "max"}, 0},
		"an ancestor":   {"0::/a/b", v2, files{"cg/a/b/memory.max": "100", "cg/a/memory.max": "50"}, 50},
		"memory.high":   {"0::/a", v2, files{"cg/a/memory.max": "100", "cg/a/memory.high": "80"}, 80},
		"outside":       {"0::/../a", v2, files{"cg/memory.max": "100"}, 0},
		"both versions": {"4:memory:/a\n0::/", v2 + v1, files{"mem/a/memory.limit_in_bytes": "100"}, 100},
		"no limit in 1": {"4:memory:/", v1, files{"mem/memory.limit_in_bytes": "9223372036854771712"}, 0},
		"a subtree":     {"4:cpu,memory:/docker/a", docker, files{"mem/memory.limit_in_bytes": "100"}, 100},
		"a hidden parent": {"4:memory:/docker/a", docker, files{
			"mem/memory.limit_in_bytes": "9223372036854771712",
			"mem/memory.stat":           "cache 1\nhierarchical_memory_limit 70\nhierarchical_memsw_limit 140",
		}, 70},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		require.Equal(t, c.want, MemoryLimit(root), name)
	}
}

func TestMachineMemory(t *testing.T) {
	require.Zero(t, MachineMemory(fstest.MapFS{}))
	require.EqualValues(t, 8192, MachineMemory(fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:    8 kB\n")}}))
}

func TestCPUThrottling(t *testing.T) {
	require.Empty(t, CPUThrottling(fstest.MapFS{}))
	for groups, mount := range map[string]string{
		"0::/a":                               "cgroup2 cgroup2 rw",
		"3:cpuset:/b\n2:cpu,cpuacct:/a\n0::/": "cgroup cgroup rw,cpu,cpuacct",
	} {
		require.Equal(t, map[string]Throttling{"cg/a": {}, "cg": {Periods: 9, Throttled: 4}}, CPUThrottling(fstest.MapFS{
			"proc/self/cgroup":    {Data: []byte(groups)},
			"proc/self/mountinfo": {Data: []byte("1 0 0:1 / /cg rw - " + mount)},
			"cg/cpu.stat":         {Data: []byte("usage_usec 1\nnr_periods 9\nnr_throttled 4\n")},
		}))
	}
}

func TestCPULimit(t *testing.T) {
	const (
		v2 = "1 0 0:1 / /cg rw - cgroup2 cgroup2 rw"
		v1 = "1 0 0:1 / /cg rw - cgroup cgroup rw,cpu,cpuacct"
	)
	type files = map[string]string
	for name, c := range map[string]struct {
		groups, mounts string
		files          files
		want           float64
	}{
		"no cgroups":    {},
		"no limit":      {"0::/", v2, files{"cg/cpu.max": "max 100000"}, 0},
		"a container":   {"0::/", v2, files{"cg/cpu.max": "150000 100000"}, 1.5},
		"an ancestor":   {"0::/a/b", v2, files{"cg/a/b/cpu.max": "400 100", "cg/a/cpu.max": "50 100"}, 0.5},
		"version 1":     {"2:cpu,cpuacct:/", v1, files{"cg/cpu.cfs_quota_us": "300", "cg/cpu.cfs_period_us": "100"}, 3},
		"no limit in 1": {"2:cpu,cpuacct:/", v1, files{"cg/cpu.cfs_quota_us": "-1", "cg/cpu.cfs_period_us": "100"}, 0},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.groups)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for file, text := range c.files {
			root[file] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		require.Equal(t, c.want, CPULimit(root), name)
	}
}
