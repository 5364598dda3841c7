package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// silenceMax is the longest time without a line of output.
const silenceMax = 10 * time.Second

// reportWaits says what the run waits for whenever no package has ended for silenceMax.
// It does so until stop is called.
func (t *tally) reportWaits() (stop func()) {
	start := time.Now()
	stopped := make(chan struct{})
	var reporting sync.WaitGroup
	reporting.Go(func() {
		for {
			select {
			case <-stopped:
				return
			case <-t.packageEnded:
			case <-time.After(silenceMax):
				t.reportWait(time.Since(start))
			}
		}
	})
	return func() {
		close(stopped)
		reporting.Wait()
	}
}

func (t *tally) reportWait(elapsed time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var running []string
	for pkg, p := range t.packages {
		if p.running {
			running = append(running, strings.TrimPrefix(pkg, module))
		}
	}
	slices.Sort(running)
	doing := "compiling"
	if len(running) > 0 {
		doing = "running " + strings.Join(running, ", ")
	}
	fmt.Fprintf(t.out, "...   %d of %d packages after %.0f s; %s\n",
		t.ended, t.expected, elapsed.Seconds(), doing)
}
