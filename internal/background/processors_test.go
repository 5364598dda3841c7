package background

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// withKeeper runs a test on a fake clock, with one processor for each CPU. Setting limited imitates a cgroup's limit.
func withKeeper(t *testing.T, test func(t *testing.T, k *spareKeeper, limited *atomic.Bool)) {
	t.Cleanup(runtime.SetDefaultGOMAXPROCS)
	runtime.GOMAXPROCS(runtime.NumCPU())
	synctest.Test(t, func(t *testing.T) {
		var limited atomic.Bool
		test(t, &spareKeeper{allowed: func() bool { return !limited.Load() }}, &limited)
	})
}

func hasSpares() bool { return runtime.GOMAXPROCS(0) == runtime.NumCPU()+spareProcessors }

func TestSpareProcessorsLastAsLongAsAnyJob(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *spareKeeper, _ *atomic.Bool) {
		k.setBusy(true)
		k.setBusy(true)
		require.True(t, hasSpares())
		require.Equal(t, runtime.NumCPU(), k.processors())
		k.setBusy(false)
		time.Sleep(time.Hour)
		require.True(t, hasSpares(), "one job still runs")
		k.setBusy(false)
		time.Sleep(2*spareReviewInterval + time.Second)
		require.False(t, hasSpares())
		require.Equal(t, runtime.GOMAXPROCS(0), k.processors())
	})
}

func TestSpareProcessorsStayBetweenShortJobs(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *spareKeeper, _ *atomic.Bool) {
		for range 20 {
			k.setBusy(true)
			k.setBusy(false)
			time.Sleep(spareReviewInterval - time.Second)
			require.True(t, hasSpares())
		}
		time.Sleep(2 * spareReviewInterval)
		require.False(t, hasSpares())
	})
}

func TestALimitTakesTheSpareProcessorsAway(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *spareKeeper, limited *atomic.Bool) {
		k.setBusy(true)
		limited.Store(true)
		time.Sleep(spareReviewInterval + time.Second)
		require.False(t, hasSpares())
		runtime.GOMAXPROCS(runtime.NumCPU())
		k.setBusy(true)
		require.False(t, hasSpares())
	})
}

func TestAnotherNumberOfProcessorsStays(t *testing.T) {
	withKeeper(t, func(t *testing.T, k *spareKeeper, _ *atomic.Bool) {
		chosen := runtime.NumCPU() + 1
		runtime.GOMAXPROCS(chosen)
		k.setBusy(true)
		k.setBusy(false)
		time.Sleep(time.Hour)
		require.Equal(t, chosen, runtime.GOMAXPROCS(0))
		require.Equal(t, chosen, k.processors())
	})
}

func TestTheOperatorsGOMAXPROCSAllowsNoSpares(t *testing.T) {
	t.Setenv("GOMAXPROCS", "2")
	require.False(t, onlyCPUsLimitTheProcess())
}
