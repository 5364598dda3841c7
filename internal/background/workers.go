package background

// Workers counts the running jobs of one kind of compaction. Urgent jobs run at normal thread priority, because
// low-priority jobs get almost no CPU time on a saturated machine. It is not safe for concurrent use.
type Workers struct{ urgent, low int }

// Running returns the number of jobs.
func (w *Workers) Running() int { return w.urgent + w.low }

// CanStart reports whether another job may start if at most limit jobs should run. An urgent job may exceed the limit
// by one, so that it does not wait for a low-priority job.
func (w *Workers) CanStart(limit int, urgent bool) bool {
	return w.Running() < limit || (urgent && w.Running() == limit && w.low > 0)
}

// Begin records that a job has started.
func (w *Workers) Begin(urgent bool) { *w.counter(urgent)++ }

// End records that a job has finished.
func (w *Workers) End(urgent bool) { *w.counter(urgent)-- }

func (w *Workers) counter(urgent bool) *int {
	if urgent {
		return &w.urgent
	}
	return &w.low
}
