package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/tiering/journal"
	"strandline/tiering/location"
)

// addLocalJournal adds this broker's view of the journal to its answer.
func (r *Reporter) addLocalJournal(t *report.Tier) {
	s := r.Parts.Journal.Status()
	if s.Interval == 0 && s.Bytes == 0 && s.Undeleted == nil {
		return
	}
	t.Journal = &report.Journal{
		IntervalMs: s.Interval.Milliseconds(),
		Unused:     s.Unused,
		LagSeconds: s.Lag.Seconds(),
		Behind:     s.Late != nil,
		Bytes:      s.Bytes,
	}
	if s.Late != nil {
		lag := units.Millis(1000 * max(1, int64(s.Lag.Seconds())))
		f := r.updated(location.Describe(s.Late)).
			Within(fmt.Sprintf("the journal of broker %d is %s behind: ", r.Self, lag), "")
		f.Code = report.CodeJournalBehind
		warn(&t.Store, asStoreWarnings(f)...)
	}
	if s.Undeleted != nil {
		f := r.updated(location.Describe(s.Undeleted)).Within("old objects of the journal cannot be deleted: ", "")
		f.Code = report.CodeJournalDeletionFails
		warn(&t.Store, asStoreWarnings(f)...)
	}
}

// addJournal sums up the brokers' views of the journal, and names the topics that it leaves out.
func (r *Reporter) addJournal(t *report.Tier, q Query, answers map[cluster.BrokerID]report.Tier) {
	j, without := mergeJournals(answers)
	t.Journal = j
	if j == nil || j.IntervalMs == 0 {
		return
	}
	if len(without) > 0 && j.Unused == "" {
		j.Behind = true
		text := fmt.Sprintf("the journal lacks the partitions led by %s, where %s is 0 or not set",
			output.NodesText(without), config.JournalKey)
		warn(&t.Store, asStoreWarnings(findingsOf(report.CodeJournalBehind, text)...)...)
	}
	for topic, why := range journal.Uncovered(q.img, j.Unused, r.TopicConfig, r.Meta.Catalog()) {
		if q.includesTopic(topic) {
			j.NotCovered = append(j.NotCovered, report.UncoveredTopic{Topic: topic.Name, Reason: why})
		}
	}
}

// mergeJournals returns nil if no broker has a journal. without lists the brokers that lack the key.
func mergeJournals(answers map[cluster.BrokerID]report.Tier) (all *report.Journal, without []cluster.BrokerID) {
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		one := answers[id].Journal
		if one == nil || one.IntervalMs == 0 {
			without = append(without, id)
		}
		if one == nil {
			continue
		}
		all = cmp.Or(all, &report.Journal{})
		all.IntervalMs = max(all.IntervalMs, one.IntervalMs)
		all.Unused = cmp.Or(all.Unused, one.Unused)
		all.LagSeconds = max(all.LagSeconds, one.LagSeconds)
		all.Behind = all.Behind || one.Behind
		all.Bytes += one.Bytes
	}
	return all, without
}
