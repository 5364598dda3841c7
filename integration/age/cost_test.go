package age

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// cost is what one operation took at one age.
type cost struct {
	operation                    string
	cpu                          time.Duration
	brokerPeak, commandPeak      int64 // resident bytes
	requests, listed, downloaded int
}

// runCommand runs a command of the binary, adds its CPU time and memory to c, and returns its output.
func (c *cost) runCommand(b *testing.B, args ...string) string {
	var out, stderr strings.Builder
	cmd := exec.Command(kit.Binary(b), args...)
	cmd.Stdout = &out
	cmd.Stderr = &stderr
	require.NoError(b, kit.StartChild(cmd))
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	// The peak that Linux reports at a child's end includes its parent's memory, which here holds the bucket.
	for samples := time.Tick(5 * time.Millisecond); ; {
		select {
		case <-samples:
			c.commandPeak = max(c.commandPeak, peakBytes(cmd.Process.Pid))
		case err := <-ended:
			require.NoError(b, err, "%v: %.2000s%s", args, out.String(), stderr.String())
			c.cpu += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			return out.String()
		}
	}
}

// peakBytes returns the most resident memory that a process has had, or 0 if it has ended.
func peakBytes(pid int) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, line, _ := strings.Cut(string(status), "VmHWM:")
	var kib int64
	_, _ = fmt.Sscan(line, &kib)
	return kib << 10
}

// result holds the figures of one age.
type result struct {
	hours         int
	costs         []*cost
	replicaFiles  int
	metadataBytes int64
}

func printComparison(out io.Writer, young, old result) error {
	fmt.Fprintf(out, "\n%d partitions after %d / %d hourly uploads (ratio)\n\n", oldPartitions, young.hours, old.hours)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "operation\tCPU ms\tbroker MiB\tcommand MiB\tstore requests\tkeys listed\tKiB downloaded")
	for i, y := range young.costs {
		o := old.costs[i]
		fmt.Fprintln(w, strings.Join([]string{
			y.operation,
			compare(y.cpu.Milliseconds(), o.cpu.Milliseconds()),
			compare(y.brokerPeak>>20, o.brokerPeak>>20),
			compare(y.commandPeak>>20, o.commandPeak>>20),
			compare(y.requests, o.requests),
			compare(y.listed, o.listed),
			compare(y.downloaded>>10, o.downloaded>>10),
		}, "\t"))
	}
	fmt.Fprintf(w, "\nfiles of a quiet replica after %d / %d uploads: %s\n",
		young.hours/hoursPerQuietUpload, old.hours/hoursPerQuietUpload, compare(young.replicaFiles, old.replicaFiles))
	fmt.Fprintf(w, "KiB of the metadata's tables: %s\n", compare(young.metadataBytes>>10, old.metadataBytes>>10))
	return w.Flush()
}

func compare[N int | int64](young, old N) string {
	if young == 0 {
		return fmt.Sprintf("0 / %d", old)
	}
	return fmt.Sprintf("%d / %d (%.1f)", young, old, float64(old)/float64(young))
}
