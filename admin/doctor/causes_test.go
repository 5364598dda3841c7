package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/tiering/objstore"
)

// folded has the code of each cause, with those of its effects.
func folded(r Report) string {
	var all []string
	for _, c := range r.Causes() {
		var effects []finding.Code
		for _, effect := range c.Effects {
			effects = append(effects, effect.Code)
		}
		all = append(all, fmt.Sprint(c.Code, " ", effects))
	}
	return strings.Join(all, "; ")
}

func holds(codes ...finding.Code) (all report.Holds) {
	for _, code := range codes {
		all = append(all, report.Hold{Hold: hold.Hold{Code: code, Remedy: "`strandline tier status` names it"}})
	}
	return all
}

func tier(status report.Tier) change { return func(f *Facts) { f.Tier = &status } }

func warned(code finding.Code) report.Store {
	return report.Store{WarningFindings: []finding.Finding{{Code: code, Text: "a warning"}}}
}

func lostObject() report.Tier {
	return report.Tier{
		Damage: []report.DamagedObjects{{Topic: "orders", Objects: 1, Error: "lost"}},
		Holds:  holds(hold.AwaitsRepair),
		Partitions: []report.TierPartition{{
			Topic:          "orders",
			TierCompaction: &report.TierCompaction{OverdueSeconds: 1, Failure: &report.CompactionFailure{Object: "key"}},
		}},
	}
}

func TestOneCauseIsShownOnce(t *testing.T) {
	denied := finding.OfCause(objstore.CodeAccess, "403")
	for name, c := range map[string]struct {
		changes []change
		want    string
	}{
		"a lost object": {
			[]change{tier(lostObject())},
			"object-cannot-be-read [tiering-is-paused compaction-error erasure-is-overdue]",
		},
		"a read during an outage": {
			[]change{
				func(f *Facts) {
					f.Status.Nodes[0].StoreError, f.Status.Nodes[0].StoreErrorCode = "403", objstore.CodeAccess
				},
				tier(report.Tier{Damage: []report.DamagedObjects{{Objects: 1, Cause: objstore.CodeAccess}}}),
			},
			"store-is-unusable [object-cannot-be-read]",
		},
		"a lost object beside an outage": {
			[]change{
				func(f *Facts) {
					f.Status.Nodes[0].StoreError, f.Status.Nodes[0].StoreErrorCode = "403", objstore.CodeAccess
				},
				tier(report.Tier{Damage: []report.DamagedObjects{{Objects: 1}}}),
			},
			"store-is-unusable []; object-cannot-be-read []",
		},
		"an open transaction": {
			[]change{tier(report.Tier{
				Holds:      holds(hold.TransactionOpen),
				Partitions: []report.TierPartition{{OpenTransaction: &report.OpenTransaction{HeldSegments: 1}}},
			})},
			"transaction-holds-uploads [tiering-is-paused]",
		},
		"refused deletions": {
			[]change{tier(report.Tier{
				Undeleted:  []finding.Finding{denied},
				Partitions: []report.TierPartition{{LastErrorFindings: []finding.Finding{denied}}},
			})},
			"tiering-error [deletion-fails]",
		},
		"an unfinished recovery": {
			[]change{
				func(f *Facts) { f.Status.Nodes[0].Recovery = "unfinished" },
				tier(report.Tier{
					Store:  warned(report.CodeNeedsRecovery),
					Backup: &report.Backup{MetadataFindings: []finding.Finding{{Text: "waits"}}},
				}),
			},
			"store-may-need-a-recovery [store-is-unusable metadata-is-not-saved]",
		},
		"another store": {
			[]change{
				second("remote.store.url=s3://other/p"),
				func(f *Facts) {
					f.Status.Nodes[0].StoreError, f.Status.Nodes[0].Holds = "differ", holds(hold.StoresDiffer)
				},
				tier(report.Tier{
					Store: report.Store{LastErrorFindings: []finding.Finding{{Code: report.CodeStoresDiffer}}},
					Holds: holds(hold.StoresDiffer),
				}),
			},
			"brokers-use-different-stores [store-is-unusable settings-differ tiering-is-paused]",
		},
		"one node without a window": {
			[]change{second("remote.recovery.window.ms=0"), tier(report.Tier{Store: warned(report.CodeWindowDiffers)})},
			"no-recovery-window [settings-differ recovery-window-differs]",
		},
		"a second key that differs": {
			[]change{second("remote.recovery.window.ms=0", "group.max.size=5")},
			"no-recovery-window []; settings-differ []",
		},
		"two racks": {
			[]change{func(f *Facts) { f.Nodes[1].Rack = "zone0" }},
			"replicas-share-a-rack [one-rack-stops-writes voters-share-a-rack]",
		},
		"crowded replicas and voters in three racks": {
			[]change{func(f *Facts) { *f = *sound(4) }, with(topic("t", ids{1, 2, 4}))},
			"replicas-share-a-rack []; voters-share-a-rack []",
		},
		"a default of one replica": {
			[]change{everywhere("default.replication.factor=1"), with(topic("t", ids{1}))},
			"default-is-one-replica [topic-has-one-replica]",
		},
		"no logins": {
			[]change{second("listeners=PLAINTEXT://:1", "controller.listener.names=", "schema.registry.listeners=http://:2")},
			"client-listener-is-open [registry-listener-is-open]",
		},
		"an open registry on another node": {
			[]change{
				on(ids{1}, "listeners=PLAINTEXT://:1"),
				second("listeners=PLAINTEXT://localhost:1", "controller.listener.names=", "schema.registry.listeners=http://:2"),
			},
			"client-listener-is-open []; registry-listener-is-open []",
		},
	} {
		facts := sound(3)
		for _, change := range c.changes {
			change(facts)
		}
		r := Examine(facts, nil)
		assert.Equal(t, c.want, folded(r), name)
		for _, f := range r.Findings {
			assert.NotContains(t, f.Remedy, "tier status", name)
		}
	}
}

func TestAnEffectKeepsItsCodeAndItsIgnore(t *testing.T) {
	facts := sound(3)
	tier(lostObject())(facts)
	r := Examine(facts, nil)
	require.Len(t, r.Findings, 4)
	require.Equal(t, "Found no failure and 1 warning.", r.Headline())
	require.Contains(
		t,
		r.Causes()[0].Lines(),
		"also causes compaction-error (topic orders): Compaction in the store fails.",
	)

	r = Examine(facts, []Acceptance{{Code: codeTieringPaused}})
	require.Equal(t, "object-cannot-be-read [compaction-error erasure-is-overdue]", folded(r))
	r = Examine(facts, []Acceptance{{Code: report.CodeBadObject}})
	require.Equal(t, "tiering-is-paused []; compaction-error [erasure-is-overdue]", folded(r))

	facts.Tier.Holds = holds(hold.AwaitsRepair, "of-another-cause")
	require.Contains(t, folded(Examine(facts, nil)), "; tiering-is-paused []")
}

func TestTheRemedyOfADefaultCoversItsTopics(t *testing.T) {
	facts := sound(3)
	everywhere("default.replication.factor=1")(facts)
	with(topic("t", ids{1}))(facts)
	require.Regexp(t, "default.replication.factor.*--replication-factor 3", Examine(facts, nil).Causes()[0].Remedy)
}

func TestFoldingHidesNeitherACircleNorAFailure(t *testing.T) {
	follows := func(code finding.Code, level Level, cause finding.Code) Finding {
		return Finding{Code: code, Level: level, cases: [][]finding.Code{{cause}}}
	}
	r := Report{Findings: []Finding{follows("a", Failure, "b"), follows("b", Warning, "c"), follows("c", Warning, "b")}}
	linkToCauses(r.Findings)
	require.Equal(t, "a []; c [b]", folded(r))
}
