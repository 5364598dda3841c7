package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

func TestAnUploadIsForgottenEarlyOnlyIfItLeavesNothingBehind(t *testing.T) {
	nothing := func(*fleet) {}
	depose := func(f *fleet) { f.fence(1) }
	drop := func(f *fleet) { f.must(request.DeleteTopics{Topics: []request.TopicRef{{Name: "t"}}}) }
	dropWithWindow := func(f *fleet) {
		f.c.cfg.Broker.TierRecoveryWindow = time.Hour
		drop(f)
	}
	for name, c := range map[string]struct {
		before    func(*fleet)
		outcome   request.UploadOutcome
		forgotten bool
	}{
		"absent":                  {nothing, request.ObjectAbsent, true},
		"absent, another leader":  {depose, request.ObjectAbsent, true},
		"absent, deleted":         {dropWithWindow, request.ObjectAbsent, true},
		"stored":                  {nothing, request.ObjectStored, false},
		"stored, another leader":  {depose, request.ObjectStored, false},
		"stored, deleted":         {drop, request.ObjectStored, true},
		"stored, and may return":  {dropWithWindow, request.ObjectStored, false},
		"may arrive, and deleted": {drop, request.ObjectMayArrive, false},
	} {
		f := tieredFleet(t)
		tp := f.tp()
		span := request.SegmentSpan{ID: segmentID("b"), Base: 100, End: 200, Key: "b"}
		f.must(request.StartSegment{Partition: tp, Span: span, Deadline: f.now.Add(time.Hour)})
		c.before(f)

		err := f.ask(request.AbandonSegment{Partition: tp, ID: span.ID, Outcome: c.outcome})

		require.Equal(t, c.forgotten, f.tables[tp].Summary.StartedCount == 0, "%s: %v", name, err)
		require.Error(t, f.ask(request.AbandonSegment{Partition: tp, ID: segmentID("a"), Outcome: c.outcome}), name)
		require.EqualValues(t, 1, f.tables[tp].Summary.LiveCount, "%s: a published segment stays", name)
	}
}
