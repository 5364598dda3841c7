package background

import (
	"os"
	"runtime"
	"sync"
	"time"

	"strandline/internal/cgroup"
)

const (
	// spareProcessors is added to GOMAXPROCS while logs are compacted or much is uploaded at full speed.
	//
	// When all of Go's processors are busy, the runtime may not poll the network for ten milliseconds, and a request
	// then waits its turn behind that work. Spare processors leave a thread free to poll, and the kernel runs that
	// thread as soon as it wakes. Decision 4 has the measurements.
	spareProcessors = 14
	// spareReviewInterval is the time between checks that the spare processors are still needed and allowed. Each
	// change of GOMAXPROCS stops all goroutines, so the processors do not come and go with each upload.
	spareReviewInterval = 10 * time.Second
)

// spares adjusts GOMAXPROCS for the whole process.
var spares = spareKeeper{allowed: onlyCPUsLimitTheProcess}

// SetBusy is called with true when a job that needs spare processors starts, and with false when it ends.
func SetBusy(busy bool) { spares.setBusy(busy) }

// Processors returns GOMAXPROCS without the spare processors. Size pools and semaphores by it.
func Processors() int { return spares.processors() }

// spareKeeper raises GOMAXPROCS while any server in this process has such a job.
type spareKeeper struct {
	allowed func() bool

	mu struct {
		sync.Mutex
		jobs   int
		used   bool // a job has started or ended since the last review
		raised bool
	}
}

func (k *spareKeeper) setBusy(busy bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.used = true
	if !busy {
		k.mu.jobs--
		return
	}
	k.mu.jobs++
	if !k.mu.raised && runtime.GOMAXPROCS(0) == runtime.NumCPU() && k.allowed() {
		k.mu.raised = true
		runtime.GOMAXPROCS(runtime.NumCPU() + spareProcessors)
		time.AfterFunc(spareReviewInterval, k.review)
	}
}

// review gives the spare processors back after an interval without a job. It also does so if a limit has appeared,
// because Go does not follow a cgroup's limit while GOMAXPROCS is set.
func (k *spareKeeper) review() {
	k.mu.Lock()
	defer k.mu.Unlock()
	needed := k.mu.jobs > 0 || k.mu.used
	k.mu.used = false
	if needed && k.allowed() {
		time.AfterFunc(spareReviewInterval, k.review)
		return
	}
	k.mu.raised = false
	runtime.SetDefaultGOMAXPROCS()
}

func (k *spareKeeper) processors() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.mu.raised {
		return runtime.NumCPU()
	}
	return runtime.GOMAXPROCS(0)
}

// onlyCPUsLimitTheProcess reports whether neither the operator nor a cgroup limits the processors. Exceeding a cgroup's
// limit would get the whole process throttled. GOMAXPROCS alone cannot show that limit, since Go rounds it up to at
// least two.
func onlyCPUsLimitTheProcess() bool {
	if os.Getenv("GOMAXPROCS") != "" {
		return false
	}
	limit := cgroup.CPULimit(os.DirFS("/"))
	return limit == 0 || limit >= float64(runtime.NumCPU())
}
