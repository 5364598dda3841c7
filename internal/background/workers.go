package background

// Workers counts the running jobs of one kind of compaction. An urgent job keeps the usual
// priority, since a saturated machine gives the others almost no time. It is not for
// concurrent use.
type Workers struct{ urgent, low int }

// Running returns the number of jobs.
func (w *Workers) Running() int { return w.urgent + w.low }

// CanStart reports whether a job may begin under a limit. An urgent one may exceed the limit
// by one, so that it does not wait for a job with a low priority.
func (w *Workers) CanStart(limit int, urgent bool) bool {
	return w.Running() < limit || urgent && w.Running() == limit && w.low > 0
}

// Begin counts a job.
func (w *Workers) Begin(urgent bool) { *w.counter(urgent)++ }

// End undoes Begin.
func (w *Workers) End(urgent bool) { *w.counter(urgent)-- }

func (w *Workers) counter(urgent bool) *int {
	if urgent {
		return &w.urgent
	}
	return &w.low
}
