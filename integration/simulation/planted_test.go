package simulation

import (
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/integration/kit/planted"
)

// plantedBug says how the simulation finds a bug of testdata/planted.patch.
type plantedBug struct {
	planOf func(seed uint64) chaos.Plan
	breaks history.Rule
}

var plantedBugs = map[string]plantedBug{
	"ack-before-replication":  {chaos.NewPlan, history.NothingLost},
	"skip-truncation":         {chaos.NewPlan, history.ReplicasIdentical},
	"publish-under-old-epoch": {chaos.NewPlan, history.CurrentPublishes},
	"count-wiped-follower":    {chaos.NewPlan, history.NothingLost},
	"marker-to-one-partition": {chaos.NewPlan, history.Atomic},
	"pending-offset-visible":  {chaos.NewPlan, history.PendingHidden},
	"overtake-refused-batch":  {chaos.NewPlan, history.NothingLost},
	"duplicate-of-ended-txn":  {chaos.NewPlan, history.OneContent},
	"duplicate-by-sequence":   {chaos.NewPlan, history.OneContent},
	"ignore-lost-basis":       {chaos.NewLostBasisPlan, history.ReplicasIdentical},
	"purge-tombstone-early":   {chaos.NewTablePlan, history.TombstonesStay},
	"swap-by-deposed-leader":  {chaos.NewTablePlan, history.CurrentSwaps},
	"bundles-out-of-order":    {chaos.NewBucketPlan, history.ConnectionOrder},
	"batch-after-its-marker":  {chaos.NewBucketPlan, history.Atomic},
	"accept-before-save":      {chaos.NewQueuePlan, history.StaysFinished},
	"elect-without-pause":     {chaos.NewHandoverPlan, history.NothingLost},

	"mirror-ends-txn-early":        {chaos.NewMirrorPlan, history.MirrorExact},
	"mirror-keeps-producer-id":     {chaos.NewMirrorPlan, history.MirrorExact},
	"mirror-skips-comparison":      {chaos.NewMirrorPlan, history.MirrorExact},
	"mirror-replaces-local-commit": {chaos.NewMirrorPlan, history.MirrorExact},

	"attach-writes-proofs":         {chaos.NewAttachPlan, history.SourceUntouched},
	"attach-keeps-replaced-object": {chaos.NewAttachPlan, history.ListsOneManifest},
	"attach-takes-records":         {chaos.NewAttachPlan, history.StaysReadOnly},
}

// exposedBy names the scenario for each bug that random faults find only after many seeds.
// The short form goes straight to it.
var exposedBy = map[string]string{
	"count-wiped-follower":    chaos.WipedFollowerLeads,
	"publish-under-old-epoch": chaos.LateUpload,
}

func TestThePatchOfPlantedBugsApplies(t *testing.T) {
	_, bugs := planted.Apply(t)
	require.ElementsMatch(t, slices.Concat(slices.Collect(maps.Keys(plantedBugs)), planted.SeamBugs), bugs)
}

// TestPlantedBugsAreCaught shows that the plans of TestSeeds, TestTables, TestBuckets, TestQueues, TestMirrors,
// TestAttach and TestPlannedOperations can fail. Each bug must break the safety rule that guards against it. A crash or
// a timeout does not count.
func TestPlantedBugsAreCaught(t *testing.T) {
	binary := planted.Build(t)
	for name, bug := range plantedBugs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if bug.breaks == history.MirrorExact {
				kit.OnlyLong(t)
			}
			for _, seed := range chaos.Seeds(t, 50) {
				plan := bug.planOf(seed)
				if !kit.Long() && plan.Scenario == "" {
					plan.Scenario = exposedBy[name]
				}
				r := simulate(t, plan, binary, planted.Variable+"="+name)
				require.NoError(t, os.RemoveAll(r.dir))
				for _, v := range r.Violations {
					if v.Rule == bug.breaks {
						t.Logf("caught by seed %d: %v", seed, v)
						return
					}
				}
			}
			t.Errorf("no seed broke the rule %q", bug.breaks)
		})
	}
}
