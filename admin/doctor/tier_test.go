package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/tiering/objstore"
)

func TestEachWarningOfTheStoreCanBeIgnoredAlone(t *testing.T) {
	facts := sound(3)
	facts.Tier = &report.Tier{Damage: []report.DamagedObjects{{Objects: 1, Error: "lost"}}}
	store := &facts.Tier.Store
	for _, kind := range tierKinds {
		warning := finding.Finding{Code: report.CodeStoreWarning, Subcode: kind.Code, Text: "a warning"}
		store.WarningFindings = append(store.WarningFindings, warning)
	}
	for _, kind := range tierKinds {
		r := Examine(facts, []Acceptance{{Code: kind.Code}})
		require.Len(t, r.Findings, len(tierKinds)-1)
		require.Len(t, r.Ignored, 1)
		require.Len(t, r.Ignored[0].Details, 1)
		require.Empty(t, r.Failures())
		require.Equal(t, tierRemedies[kind.Code], r.Ignored[0].Remedy)
		require.NotEmpty(t, r.Ignored[0].Remedy, kind.Code)
		require.NotRegexp(t, "tier status|topic (delete|trim)", r.Ignored[0].Remedy)
	}
}

func TestWhateverTierStatusWarnsOfIsPassedOn(t *testing.T) {
	row := func(p report.TierPartition) report.Tier {
		p.Topic = "t"
		return report.Tier{Partitions: []report.TierPartition{p}}
	}
	compaction := func(c report.TierCompaction) report.Tier { return row(report.TierPartition{TierCompaction: &c}) }
	warning, denied := finding.Finding{Code: report.CodeStoreWarning, Text: "odd"}, []finding.Finding{{Text: "denied"}}
	for want, status := range map[string]report.Tier{
		"store-needs-attention [] []":  {Store: report.Store{WarningFindings: []finding.Finding{warning}}},
		"object-cannot-be-read [] [t]": {Damage: []report.DamagedObjects{{Topic: "t", Objects: 2}}},
		"metadata-is-not-saved [] []":  {Backup: &report.Backup{MetadataFindings: denied}},
		"deletion-fails [] []":         {Undeleted: denied},
		"tiering-is-paused [] []":      {Holds: report.Holds{{Hold: hold.Hold{Code: "any"}}}},
		"tiering-error [] [t]":         row(report.TierPartition{LastErrorFindings: denied}),
		"attached-topic-waits [] [t]":  row(report.TierPartition{Attachment: &report.Attachment{Waiting: "behind"}}),
		"log-is-not-whole [] [t]":      row(report.TierPartition{Tails: []report.Tail{{Broker: 2}}}),
		"compaction-error [] [t]":      compaction(report.TierCompaction{Failure: &report.CompactionFailure{}}),
		"erasure-is-overdue [] [t]":    compaction(report.TierCompaction{OverdueSeconds: 1}),
		"transaction-holds-uploads [] [t]": row(report.TierPartition{
			OpenTransaction: &report.OpenTransaction{HeldSegments: 1},
		}),
	} {
		facts := sound(3)
		facts.Tier = &status
		require.Equal(t, "warning "+want, summary(Examine(facts, nil)))
	}
}

func TestEachTailIsNamedWithItsReason(t *testing.T) {
	facts := sound(3)
	facts.Tier = &report.Tier{Partitions: []report.TierPartition{
		{Topic: "t", Partition: 4, Tails: []report.Tail{{Broker: 1, Reason: "of this"}, {Broker: 3, Reason: "of that"}}},
	}}
	require.Equal(t,
		[]string{"t-4: broker 1 has only a tail, because of this", "t-4: broker 3 has only a tail, because of that"},
		Examine(facts, nil).Findings[0].Details)
}

func TestAnOutageOfTheStoreIsOneFinding(t *testing.T) {
	outage := finding.OfCause("store-is-unavailable", "no route")
	facts := sound(3)
	facts.Status.Nodes[0].StoreError, facts.Status.Nodes[0].StoreErrorCode = outage.Text, outage.Cause
	facts.Tier = &report.Tier{
		Holds:      report.Holds{{Hold: *new(hold.Hold).Because(outage)}},
		Backup:     &report.Backup{MetadataFindings: []finding.Finding{outage}},
		Partitions: []report.TierPartition{{LastErrorFindings: []finding.Finding{outage}}},
	}
	require.Equal(t, "warning store-is-unusable [1] []", summary(Examine(facts, nil)))
}

func TestTheRemedyFitsTheFault(t *testing.T) {
	ahead := report.Hold{Hold: hold.Hold{Code: "store-is-ahead", Remedy: "run `strandline tier recover --execute`"}}
	differ := report.Hold{Hold: hold.Hold{Code: hold.StoresDiffer, Remedy: "see `strandline tier status`"}}
	for want, node := range map[string]report.Node{
		"Give the brokers valid keys or a role":    {StoreError: "403", StoreErrorCode: objstore.CodeAccess},
		"Raise the bucket's quota":                 {StoreError: "507", StoreErrorCode: objstore.CodeFull},
		"Mend what the error names":                {StoreError: "new", StoreErrorCode: "of-a-later-release"},
		"the same remote.store.url":                {StoreError: "differ", Holds: report.Holds{differ}},
		"Run `strandline tier recover --execute`.": {Recovery: "ahead", RecoveryCode: ahead.Code, Holds: report.Holds{ahead}},
		"Take the step":                            {Recovery: "unfinished"},
	} {
		facts := sound(3)
		node.ID, node.Voter, node.Answers, node.Version = 1, true, true, "0.11.0"
		facts.Status.Nodes[0] = node
		r := Examine(facts, nil)
		require.Equal(t, "warning store-is-unusable [1] []", summary(r))
		require.Contains(t, r.Findings[0].Remedy, want)
	}

	facts := sound(3)
	facts.Tier = &report.Tier{
		Holds:     report.Holds{ahead},
		Backup:    &report.Backup{MetadataFindings: []finding.Finding{ahead.Finding()}},
		Undeleted: []finding.Finding{finding.OfCause(objstore.CodeFull, "507"), finding.OfCause(objstore.CodeFull, "507")},
	}
	found := Examine(facts, nil).Findings
	require.Equal(t, "Run `strandline tier recover --execute`.", found[0].Remedy)
	require.Equal(t, found[0].Remedy, found[1].Remedy)
	require.Equal(t, faultRemedies[objstore.CodeFull], found[2].Remedy)
}
