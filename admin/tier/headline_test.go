package tier

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/internal/hold"
)

func TestTheHeadlineIsTheWorstProblem(t *testing.T) {
	status := &report.Tier{Store: report.Store{OK: true, LastError: "denied"}}
	require.Equal(t, "ok", Headline(status))
	status.Partitions = []report.TierPartition{{LastError: "any"}}
	require.Equal(t, "ok, but there is a problem with 1 partition", Headline(status))
	status.Damage = []report.DamagedObjects{{Objects: 1, MayBeIntact: true}}
	require.Equal(t, "ok, but the last read of 1 object failed", Headline(status))
	require.NotContains(t, DataAtRiskText(&report.Backup{}, status.Damage, nil), "bad object")
	status.Damage = append(status.Damage, report.DamagedObjects{Objects: 2})
	require.Equal(t, "ok, but 2 objects cannot be read", Headline(status))
	status.Store.OK = false
	require.Equal(t, "NOT OK: denied", Headline(status))
}

// statusWithRevokedKey has the store's error "denied" in every text that can have it, and no codes.
func statusWithRevokedKey() *report.Tier {
	return &report.Tier{
		Store:          report.Store{LastError: "brokers 1,2: denied", Warnings: []string{"no claim: denied"}},
		Holds:          report.Holds{{Hold: hold.Hold{Code: hold.StoreFails, Reason: "it fails: denied"}}},
		Backup:         &report.Backup{MetadataError: "broker 1: denied"},
		DeletionErrors: []string{"a: denied", "b: locked", "c: denied"},
		Partitions: []report.TierPartition{{
			LastError:      "denied; a bad block",
			TierCompaction: &report.TierCompaction{Failure: &report.CompactionFailure{Error: "denied"}},
			Attachment:     &report.Attachment{Waiting: "denied"},
		}},
	}
}

func statusWithCodes() *report.Tier {
	denied := finding.OfCause("no-access", "denied")
	s := statusWithRevokedKey()
	// The texts need not agree, because only the codes count.
	s.Store.LastErrorFindings = []finding.Finding{finding.OfCause(denied.Cause, "other words")}
	s.Store.WarningFindings = []finding.Finding{denied.Within("no claim: ", "")}
	s.Holds[0].Hold = *s.Holds[0].Because(denied.Within("it fails: ", ""))
	s.Backup.MetadataFindings = []finding.Finding{denied.Within("broker 1: ", "")}
	s.Undeleted = []finding.Finding{denied.Within("a, c: ", ""), {Text: "b: locked"}}
	s.Partitions[0].LastErrorFindings = []finding.Finding{denied, finding.OfCause("other-fault", "a bad block")}
	s.Partitions[0].TierCompaction.Failure.Cause = denied.Cause
	s.Partitions[0].Attachment.WaitingCause = denied.Cause
	return s
}

func textsBelowHeadline(s *report.Tier) []string {
	p := s.Partitions[0]
	return slices.Concat(s.Store.Warnings, s.DeletionErrors, []string{
		s.Holds[0].Reason, s.Backup.MetadataError, p.LastError, p.TierCompaction.Failure.Error, p.Attachment.Waiting,
	})
}

func TestOnlyTheHeadlineHasTheStoresError(t *testing.T) {
	const see = finding.SeeStoreError
	status := statusWithCodes()
	OmitRepeats(status)
	require.Equal(t, "NOT OK: brokers 1,2: denied", Headline(status))
	require.Equal(t, []string{
		"no claim: " + see, "a, c: " + see, "b: locked", "it fails: " + see, "broker 1: " + see, see + "; a bad block",
		see, see,
	}, textsBelowHeadline(status))
}

func TestNothingRefersToAnErrorThatTheHeadlineLacks(t *testing.T) {
	status := statusWithCodes()
	status.Store.OK = true // its last error is past, and is not printed
	OmitRepeats(status)
	require.NotContains(t, strings.Join(textsBelowHeadline(status), "\n"), finding.SeeStoreError)
}

func TestAHoldThatIsTheHeadlineIsNotRepeated(t *testing.T) {
	unmounted, other := hold.Hold{Code: "unmounted"}, hold.Hold{Code: "other"}
	status := &report.Tier{
		Store: report.Store{LastErrorFindings: []finding.Finding{unmounted.Finding()}},
		Holds: report.Holds{{Hold: unmounted}, {Hold: other}},
	}
	OmitRepeats(status)
	require.Equal(t, report.Holds{{Hold: other}}, status.Holds)
}
