package status

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/replicas"
	"strandline/internal/finding"
	"strandline/tiering/archive"
	"strandline/tiering/location"
)

func TestDeletedTopicsThatWaitForOneFaultShareAFinding(t *testing.T) {
	denied := finding.OfCause("no-access", "denied")
	groups := groupByFault([]undeletedTopic{
		{"a", denied}, {"b", finding.Finding{Text: "locked"}}, {"c", denied}, {"d", finding.Finding{Text: "damaged"}},
	})
	require.Equal(t, []string{"a, c: denied", "b: locked", "d: damaged"}, finding.Texts(groups))
	require.Equal(t, "a, c: "+finding.SeeStoreError, groups[0].TextBelow(denied.Cause))
	require.Equal(t, []string{"a", "c"}, groups[0].Topics)
}

func TestAFailedRenewalIsShownOnce(t *testing.T) {
	renewal, denied := finding.Finding{Code: "renewal", Text: "no claim"}, finding.OfCause("no-access", "denied")
	for name, c := range map[string]struct {
		ok              bool
		before          finding.Finding
		error, warnings string
	}{
		"the store works again":     {true, denied, "no claim", ""},
		"no probe has ended":        {false, finding.Finding{}, "no claim", ""},
		"the probe met the renewal": {false, renewal, "no claim", ""},
		"the store fails too":       {false, denied, "denied", "no claim"},
	} {
		store := report.Store{OK: c.ok, LastErrorFindings: appendDistinct(nil, c.before)}
		addRenewalFailure(&store, renewal)
		require.False(t, store.OK, name)
		require.Equal(t, c.error, joinTexts(store.LastErrorFindings), name)
		require.Equal(t, c.warnings, joinTexts(store.WarningFindings), name)
	}
}

func TestAProblemOfTheGuardReplacesTheErrorsThatItExplains(t *testing.T) {
	denied := finding.OfCause("no-access", "denied")
	for want, problem := range map[string]finding.Finding{
		"mount it":              finding.OfCause(location.CodeUnmounted, "mount it"),
		"not compared (denied)": denied.Within("not compared (", ")"),
		"it is ahead; denied":   finding.OfCause("ahead", "it is ahead"),
	} {
		store := report.Store{LastErrorFindings: []finding.Finding{denied}}
		addGuardProblem(&store, problem)
		require.Equal(t, want, joinTexts(store.LastErrorFindings))
	}
}

func TestATailIsNamedBeforeItsTurnWhileTheStoreFails(t *testing.T) {
	var tail replicas.ReplicaReport
	tail.Settings.KeepsWholeLogs, tail.Status.ReadsNeedStore = true, true
	hangs := &archive.StoreStatus{LastError: finding.Finding{Text: "it hangs"}}
	require.Equal(t, "the store cannot be used: it hangs", tailReason(&tail, hangs))
	require.Empty(t, tailReason(&tail, &archive.StoreStatus{OK: true, LastError: hangs.LastError}))
	require.Empty(t, tailReason(&tail, &archive.StoreStatus{}), "no probe has ended")

	whole, limited, failed := tail, tail, tail
	whole.Status.WholeLog, limited.Settings.KeepsWholeLogs, failed.StaysTail = true, false, errors.New("no room")
	require.Empty(t, tailReason(&whole, hangs))
	require.Empty(t, tailReason(&limited, hangs))
	require.Equal(t, "no room", tailReason(&failed, hangs))
}
