package background

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestProcessorsWhileCompacting: some more while any server compacts, and what
// they were after it.
func TestProcessorsWhileCompacting(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	t.Cleanup(runtime.SetDefaultGOMAXPROCS)
	cpus := runtime.NumCPU()
	runtime.GOMAXPROCS(cpus)
	var p maxProcsAdjuster
	p.setCompacting(true)
	require.Equal(t, cpus+spareProcessors, runtime.GOMAXPROCS(0))
	p.setCompacting(true)
	require.Equal(t, cpus+spareProcessors, runtime.GOMAXPROCS(0))
	p.setCompacting(false)
	require.Equal(t, cpus+spareProcessors, runtime.GOMAXPROCS(0), "one still does")
	p.setCompacting(false)
	runtime.SetDefaultGOMAXPROCS()
	usual := runtime.GOMAXPROCS(0)
	p.setCompacting(true)
	p.setCompacting(false)
	require.Equal(t, usual, runtime.GOMAXPROCS(0))
}

// TestProcessorsThatAreBounded, by the operator or a cgroup, stay as they are.
func TestProcessorsThatAreBounded(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	t.Cleanup(runtime.SetDefaultGOMAXPROCS)
	var p maxProcsAdjuster
	bounded := runtime.NumCPU() + 5 // a number that is not the machine's
	runtime.GOMAXPROCS(bounded)
	p.setCompacting(true)
	require.Equal(t, bounded, runtime.GOMAXPROCS(0))
	p.setCompacting(false)
	require.Equal(t, bounded, runtime.GOMAXPROCS(0))

	runtime.GOMAXPROCS(runtime.NumCPU())
	t.Setenv("GOMAXPROCS", "3")
	p.setCompacting(true)
	require.Equal(t, runtime.NumCPU(), runtime.GOMAXPROCS(0))
	p.setCompacting(false)
	require.Equal(t, runtime.NumCPU(), runtime.GOMAXPROCS(0))
}
