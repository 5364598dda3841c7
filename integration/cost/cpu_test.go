package cost

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// processCPU sums the CPU time of processes, including threads that have ended. It is exact,
// whereas kit.ProcessOf counts in steps of 10 ms.
func processCPU(t testing.TB, pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		clock := int32(^pid<<3 | 2) // what clock_getcpuclockid(3) returns on Linux
		var ran unix.Timespec
		require.NoError(t, unix.ClockGettime(clock, &ran), "process %d has ended", pid)
		sum += time.Duration(ran.Nano())
	}
	return sum
}

// compilerCPU sums the CPU time of the JVM's compiler threads. Other processes have none.
func compilerCPU(t testing.TB, pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", pid))
		require.NoError(t, err)
		for _, thread := range threads {
			name, _ := os.ReadFile(thread + "/comm") // other threads may end meanwhile
			if !strings.Contains(string(name), "Compiler") {
				continue
			}
			stat, err := os.ReadFile(thread + "/schedstat")
			require.NoError(t, err)
			var ran time.Duration
			_, err = fmt.Sscan(string(stat), &ran)
			require.NoError(t, err)
			sum += ran
		}
	}
	return sum
}
