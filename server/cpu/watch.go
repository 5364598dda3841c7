package cpu

import (
	"context"
	"io/fs"
	"log/slog"
	"runtime/metrics"
	"sync/atomic"

	"strandline/admin/report"
	"strandline/internal/cgroup"
	"strandline/internal/chans"
	"strandline/internal/finding"
)

const remedy = "give it more CPU, or limit its clients with quotas and max.connection.creation.rate"

// Watch reports a lasting shortage of CPU time. It is safe for concurrent use.
type Watch struct {
	verdict atomic.Pointer[verdict]
	stop    context.CancelFunc
}

// Start returns a Watch, which logs when a shortage begins and ends. root is the root of the file system.
func Start(root fs.FS, logger *slog.Logger) *Watch {
	return start(func() sample { return readSample(root) }, logger)
}

func start(read func() sample, logger *slog.Logger) *Watch {
	ctx, stop := context.WithCancel(context.Background())
	w := &Watch{stop: stop}
	w.verdict.Store(new(verdict))
	go func() {
		before := read()
		for chans.Sleep(ctx, sampleInterval) {
			now := read()
			w.endInterval(now.evidenceSince(before), logger)
			before = now
		}
	}()
	return w
}

func (w *Watch) endInterval(evidence string, logger *slog.Logger) {
	was := w.verdict.Load()
	is := was.after(evidence)
	w.verdict.Store(&is)
	switch {
	case is.short() && !was.short():
		logger.Warn("the node is short of CPU time; requests and heartbeats may time out",
			"evidence", is.evidence, "remedy", remedy)
	case was.short() && !is.short():
		logger.Info("the node has enough CPU time again")
	}
}

// Close ends the Watch. It does not wait, because a log line can block on a hung disk.
func (w *Watch) Close() { w.stop() }

// Warnings returns the finding of a current shortage. A nil Watch has none.
func (w *Watch) Warnings() []finding.Finding {
	if w == nil {
		return nil
	}
	v := w.verdict.Load()
	if !v.short() {
		return nil
	}
	return []finding.Finding{{Code: report.CodeCPUShort, Text: "it is short of CPU time: " + v.evidence + "; " + remedy}}
}

// readSample finds the cgroup anew each time, because a running process can be moved.
func readSample(root fs.FS) sample {
	s := sample{groups: cgroup.CPUThrottling(root)}
	latencies := []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	metrics.Read(latencies)
	histogram := latencies[0].Value.Float64Histogram()
	for i, count := range histogram.Counts {
		s.waits += int64(count)
		if histogram.Buckets[i] >= longWait.Seconds() {
			s.longWaits += int64(count)
		}
	}
	return s
}
