package status

import (
	"slices"
	"strings"

	"strandline/cmd/report"
)

// hideIn takes the topics that the caller may not describe out of a result that can do so.
func (q Query) hideIn(result any) any {
	if r, ok := result.(interface {
		Hiding(func(topic string) bool) any
	}); ok {
		return r.Hiding(q.hides)
	}
	return result
}

// Other nodes answer without knowing the caller, and an older release sends only
// sentences. So the functions below find the names of topics by the fixed parts of those sentences.

// hideInTier takes the topics that the caller may not describe out of one broker's texts.
func (q Query) hideInTier(t report.Tier) report.Tier {
	t.Store.Warnings = slices.Clone(t.Store.Warnings)
	for i, w := range t.Store.Warnings {
		if strings.HasPrefix(w, pausedSentence) {
			t.Store.Warnings[i] = pausedWarning(q.img, q.hides)
		}
	}
	t.Store.Warnings = slices.DeleteFunc(t.Store.Warnings, func(w string) bool { return w == "" })
	t.DeletionErrors = slices.DeleteFunc(slices.Clone(t.DeletionErrors), func(e string) bool {
		topic, _, _ := strings.Cut(e, ": ")
		return q.hides(topic)
	})
	return t
}

// hideInReasons does the same for the reasons why a node is not ready.
func (q Query) hideInReasons(reasons []string) (shown []string) {
	for _, reason := range reasons {
		replica, _, offline := strings.Cut(reason, " is offline: ")
		replica, named := strings.CutPrefix(replica, "replicas: ")
		if at := strings.LastIndex(replica, "-"); offline && named && at >= 0 && q.hides(replica[:at]) {
			reason = "replicas: one of a topic that you may not describe is offline; see the broker's log"
		}
		shown = appendMissing(shown, []string{reason})
	}
	return shown
}
