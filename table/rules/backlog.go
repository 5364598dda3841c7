package rules

const (
	backlogRisesMin = 3
	// backlogMin hides the records that arrive while a writer that keeps up is between two fetches.
	backlogMin = 1000
)

// BacklogTrend tells whether a writer keeps up with its topic. The lag does not tell, since it rises during each commit.
type BacklogTrend struct {
	last  int64
	rises int
}

// Observe takes the offsets that a commit covers, and those that were still unread when it began. It reports whether
// the unread ones have grown at each of the last commits.
func (t *BacklogTrend) Observe(covered, unread int64) (growing bool) {
	t.rises++
	if unread <= t.last {
		t.rises = 0
	}
	t.last = unread
	return t.rises >= backlogRisesMin && unread >= max(backlogMin, covered/10)
}
