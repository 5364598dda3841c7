package kit

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// clockTicks are those of a second in /proc/PID/stat: 100 wherever Go runs.
const clockTicks = 100

// Process holds a process's resource usage.
type Process struct {
	CPU           time.Duration // user and system
	ResidentBytes int64
	// PeakResidentBytes is the most since the process started.
	PeakResidentBytes int64
	Descriptors       int
	Threads           int
}

// measuringMemory has the tests that have called MeasuresMemory.
var measuringMemory sync.Map

// MeasuresMemory makes the servers that a test starts from now on collect their garbage as users' servers do. Otherwise
// they inherit testrun's GOGC, which lets the heap grow further.
func MeasuresMemory(t testing.TB) { measuringMemory.Store(t, true) }

// ProcessOf reads a process's figures from /proc.
func ProcessOf(t testing.TB, pid int) Process {
	t.Helper()
	onlyLinux(t, "to read /proc")
	var p Process
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	// The second field, a name in brackets, may hold blanks.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	number := func(i int) int64 {
		n, err := strconv.ParseInt(fields[i], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	p.CPU = time.Duration(number(11)+number(12)) * time.Second / clockTicks
	p.Threads = int(number(17))
	p.ResidentBytes = number(21) * int64(os.Getpagesize())
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(peak, &p.PeakResidentBytes) // a process that has ended has no such line
	p.PeakResidentBytes <<= 10
	fds, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		t.Fatal(err)
	}
	p.Descriptors = len(fds)
	return p
}
