package kit

import (
	"os"
	"slices"
	"strings"
	"testing"
)

const memoryFolder = "/dev/shm"

// MainInMemory is Main for a package that does not test the disk. Its short form
// keeps temporary folders in memory, because syncs to a disk cost up to half of its
// processor time. A killed process leaves the same files in both places. The long
// form and benchmarks use the disk, and so does a machine without a suitable folder.
func MainInMemory(m *testing.M) {
	if !Long() && !benchmarking() && suitable(memoryFolder) {
		if err := os.Setenv("TMPDIR", memoryFolder); err != nil {
			panic(err)
		}
	}
	Main(m)
}

// benchmarking reads the command line itself, because Main sets flags before they are parsed.
func benchmarking() bool {
	return slices.ContainsFunc(os.Args, func(arg string) bool { return strings.HasPrefix(arg, "-test.bench") })
}
