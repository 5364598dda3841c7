package events

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"strandline/admin/report"
	"strandline/internal/event"
)

// CrashWindow is the time over which Recorder.RecentCrashes counts.
const CrashWindow = time.Hour

// marksCrash reports whether e shows that a run ended without a stop, or because of an error.
func marksCrash(e *report.Event) bool {
	return e.Kind == event.UncleanStop || (e.Kind == event.Stop && e.Level >= slog.LevelError)
}

// countCrashes counts the runs whose crashes the events of the last CrashWindow show. One crash can leave several
// events: an error, and an unclean stop for each log directory. So each of those is counted apart, and the highest
// count is the result.
func countCrashes(marks []report.Event, now time.Time) (crashes int) {
	type witness struct{ kind, dir string }
	counts := map[witness]int{}
	for _, e := range marks {
		// A clock that was far ahead must not keep its events recent.
		if age := now.Sub(e.Time); age < 0 || age > CrashWindow {
			continue
		}
		w := witness{e.Kind, e.Attrs["dir"]}
		counts[w]++
		crashes = max(crashes, counts[w])
	}
	return crashes
}

// RecentCrashes returns how many starts of the last CrashWindow followed a crash or a fatal error, this one included.
// It does not touch the disk. A nil Recorder knows of none.
func (r *Recorder) RecentCrashes() int {
	if r == nil {
		return 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return countCrashes(r.crashMarks, time.Now())
}

// loadCrashMarks reads what earlier runs have left. It must run before the first write, or this run would count twice.
func (r *Recorder) loadCrashMarks() {
	found := newSelection(r.node, report.EventFilter{Since: time.Now().Add(-CrashWindow), Level: slog.LevelWarn})
	found.addLane(context.Background(), r.folder, clusterLane)
	marks := slices.DeleteFunc(found.events, func(e report.Event) bool { return !marksCrash(&e) })
	r.mu.Lock()
	defer r.mu.Unlock()
	r.crashMarks = append(r.crashMarks, marks...)
}
