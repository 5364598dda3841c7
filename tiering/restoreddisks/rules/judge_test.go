package rules

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/image"
)

func TestJudge(t *testing.T) {
	crashed := func(*Evidence) {}
	released := func(e *Evidence) { e.Claim.Released = true }
	sameController := func(e *Evidence) { e.Local.EpochSum = 7 }
	noEpochSums := func(e *Evidence) { e.Local.EpochSum, e.Claim.Metadata.EpochSum = 0, 0 }
	noIndex := func(e *Evidence) { e.Claim.Metadata = image.HistoryPoint{} }
	noClaim := func(e *Evidence) { e.Claim = Claim{OwnStore: true} }
	foreign := func(e *Evidence) { e.Claim = Claim{} }
	restores := func(n uint32) func(*Evidence) { return func(e *Evidence) { e.Claim.Metadata.Restores = n } }
	journal := func(e *Evidence) { e.WritesJournal = true }
	stoppedWithJournal := func(e *Evidence) { e.WritesJournal, e.Claim.Released = true, true }
	rejoinedWithJournal := func(e *Evidence) { e.WritesJournal, e.Local.EpochSum = true, 7 }
	const byClaim = "this broker's claim names a change at metadata index 50 that the cluster lacks"
	bySnapshot := Finding{6, "the store's snapshot names a change at metadata index 60 that the cluster lacks"}
	byUpload := Finding{3, "the store has an upload that the metadata lacks"}
	for name, c := range map[string]struct {
		change  func(*Evidence)
		removed bool
		ahead   Question
		asked   int
		want    Finding
	}{
		"a crash":                        {crashed, false, NoQuestion, 3, Finding{}},
		"a later claim":                  {crashed, false, ClaimIsAhead, 1, Finding{3, byClaim}},
		"a later snapshot":               {crashed, false, SnapshotIsAhead, 2, bySnapshot},
		"a later upload":                 {crashed, false, UploadIsAhead, 3, byUpload},
		"a clean stop":                   {released, false, NoQuestion, 1, Finding{}},
		"a later clean stop":             {released, false, ClaimIsAhead, 1, Finding{3, byClaim}},
		"the same controller":            {sameController, false, NoQuestion, 1, Finding{}},
		"unknown controllers":            {noEpochSums, false, UploadIsAhead, 3, byUpload},
		"another cluster's store":        {foreign, true, ClaimIsAhead, 0, Finding{}},
		"a known restore":                {restores(1), true, ClaimIsAhead, 0, Finding{}},
		"a backup from before a restore": {restores(4), false, ClaimIsAhead, 1, Finding{5, byClaim}},
		"a claim of 0.7":                 {noIndex, false, UploadIsAhead, 3, byUpload},
		"no record, a claim of 0.7":      {noIndex, true, NoQuestion, 0, Finding{3, CauseClaimRecordRemoved}},
		"no record, a current claim":     {crashed, true, NoQuestion, 3, Finding{}},
		"a crash with a journal":         {journal, false, NoQuestion, 3, Finding{}},
		"no record, a journal":           {journal, true, NoQuestion, 3, Finding{3, CauseClaimRecordRemoved}},
		"no record, a journal, a stop":   {stoppedWithJournal, true, NoQuestion, 1, Finding{}},
		"no record, a running cluster":   {rejoinedWithJournal, true, NoQuestion, 1, Finding{}},
		"no record, no claim":            {noClaim, true, NoQuestion, 3, Finding{}},
	} {
		claimed := image.HistoryPoint{Index: 50, EpochSum: 7, Restores: 2}
		e := Evidence{
			Claim:         Claim{OwnStore: true, Exists: true, Metadata: claimed},
			RecordRemoved: c.removed,
			Local:         image.HistoryPoint{Index: 55, EpochSum: 8, Restores: 2},
			Snapshot:      image.HistoryPoint{Index: 60, Restores: 5},
			Answers:       map[Question]bool{},
		}
		c.change(&e)
		for _, want := range []Question{ClaimIsAhead, SnapshotIsAhead, UploadIsAhead}[:c.asked] {
			_, q := Judge(e)
			require.Equal(t, want, q, name)
			e.Answers[q] = q == c.ahead
		}
		finding, q := Judge(e)
		require.Equal(t, NoQuestion, q, name)
		require.Equal(t, c.want, finding, name)
	}
}

func TestConclude(t *testing.T) {
	for name, c := range map[string]struct {
		attempt Attempt
		number  uint32
		final   bool
	}{
		"current disks":                 {Attempt{}, 0, true},
		"a failure":                     {Attempt{Failed: true}, 0, false},
		"a new finding comes first":     {Attempt{Finding: Finding{Number: 3}, Saved: 2}, 3, true},
		"saved, and the cause is gone":  {Attempt{Saved: 2, Recorded: 1}, 2, true},
		"saved, and a failure":          {Attempt{Saved: 2, Recorded: 1, Failed: true}, 2, true},
		"older metadata, and a failure": {Attempt{MetadataIsOlder: true, Recorded: 2, Failed: true}, 3, true},
		"recorded":                      {Attempt{Saved: 2, Recorded: 2}, 0, true},
		"recorded, and a failure":       {Attempt{Saved: 2, Recorded: 2, Failed: true}, 0, false},
	} {
		finding, final := Conclude(c.attempt)
		require.Equal(t, c.number, finding.Number, name)
		require.Equal(t, c.final, final, name)
	}
}
