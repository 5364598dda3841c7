package cost

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// separateCores confines the benchmark's client to one core, and the brokers to another, until undo is called. On shared
// cores, the kernel often runs a reader on the core of the thread that woke it. Two machines cannot do that.
func (c *comparison) separateCores(b *testing.B) (undo func()) {
	var all unix.CPUSet
	require.NoError(b, unix.SchedGetaffinity(0, &all))
	require.GreaterOrEqual(b, all.Count(), 2, "this load needs two cores")
	var cores []unix.CPUSet
	for cpu := 0; len(cores) < all.Count(); cpu++ {
		if all.IsSet(cpu) {
			var one unix.CPUSet
			one.Set(cpu)
			cores = append(cores, one)
		}
	}
	// Neighbouring numbers may be two threads of one core.
	c.confine(b, &cores[0], &cores[len(cores)-1])
	return func() { c.confine(b, &all, &all) }
}

func (c *comparison) confine(b *testing.B, client, brokers *unix.CPUSet) {
	confineProcess(b, os.Getpid(), client)
	for _, s := range c.sides() {
		for _, pid := range s.pids() {
			confineProcess(b, pid, brokers)
		}
	}
}

// confineProcess sets the cores of every thread. A thread inherits them, so it repeats until it finds no new one.
func confineProcess(b *testing.B, pid int, cores *unix.CPUSet) {
	confined := map[string]bool{}
	for before := -1; len(confined) > before; {
		before = len(confined)
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		require.NoError(b, err)
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			require.NoError(b, err)
			if err := unix.SchedSetaffinity(id, cores); !errors.Is(err, unix.ESRCH) {
				require.NoError(b, err)
			}
			confined[thread.Name()] = true
		}
	}
}
