package simulation

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
)

// TestSeeds runs clusters of three to five nodes through the faults of each seed.
func TestSeeds(t *testing.T) {
	if input := os.Getenv(jobVariable); input != "" {
		runChild(t, input)
		return
	}
	runSeeds(t, 7, 500, chaos.NewPlan)
}

// TestLoneBroker runs the same workload and faults against one node.
func TestLoneBroker(t *testing.T) {
	runSeeds(t, 2, 50, func(seed uint64) chaos.Plan {
		plan := chaos.NewPlan(seed)
		plan.Nodes, plan.Voters, plan.Grows = 1, 1, false
		return plan
	})
}

// TestLostBasis has a replica lose the records on which its compaction has relied (partition P10).
func TestLostBasis(t *testing.T) { runSeeds(t, 1, 50, chaos.NewLostBasisPlan) }

// TestLostObjects has new replicas start from their leaders, because they cannot read the tier.
func TestLostObjects(t *testing.T) { runSeeds(t, 1, 50, chaos.NewLostObjectsPlan) }

// TestTables runs topics that are compacted in the tier, every twelfth seed on one node.
func TestTables(t *testing.T) {
	results := runSeeds(t, 3, 300, func(seed uint64) chaos.Plan {
		plan := chaos.NewTablePlan(seed)
		if seed%12 == 3 {
			plan.Nodes, plan.Voters, plan.Grows = 1, 1, false
		}
		return plan
	})
	t.Cleanup(func() {
		var sum history.Work
		seeds := len(results)
		for range seeds {
			w := (<-results).Work
			sum = history.Work{
				Rewrites: sum.Rewrites + w.Rewrites,
				Imports:  sum.Imports + w.Imports,
				Purges:   sum.Purges + w.Purges,
			}
		}
		t.Logf("%d seeds did %+v", seeds, sum)
		// One seed may do little, such as one whose clocks jump.
		if seeds > 2 && (sum.Rewrites < 5*seeds || sum.Purges < seeds || sum.Imports < (seeds+1)/2) {
			t.Error("that is too little to prove anything")
		}
	})
}

// TestWholeLogs compacts a table while the store is down, and has its tails grow back, also after a total loss.
func TestWholeLogs(t *testing.T) { runSeeds(t, 2, 100, chaos.NewRegrowthPlan) }

// TestBuckets runs bucket topics in three zones. Each seed must end with bundles and references in use.
func TestBuckets(t *testing.T) {
	results := runSeeds(t, 4, 200, chaos.NewBucketPlan)
	t.Cleanup(func() {
		seeds, forwarded, overtaken := len(results), 0, 0
		for range seeds {
			w := (<-results).Work
			forwarded, overtaken = forwarded+w.Forwarded, overtaken+w.Overtaken
		}
		t.Logf(
			"in %d seeds, followers acknowledged %d writes, and %d transactions ended before their last batch was answered",
			seeds, forwarded, overtaken)
		if seeds > 2 && (forwarded < 50*seeds || overtaken < seeds) {
			t.Error("that is too little to prove anything")
		}
	})
}

// TestQueues adds share groups to the plans of TestSeeds, TestBuckets, TestTables and TestMoves.
func TestQueues(t *testing.T) {
	results := runSeeds(t, 3, 200, chaos.NewQueuePlan)
	t.Cleanup(func() {
		var sum history.QueueWork
		seeds := len(results)
		for range seeds {
			sum.Add((<-results).Work.Queues)
		}
		t.Logf("the records of %d seeds: %+v", seeds, sum)
		if seeds > 2 &&
			(sum.Accepted < 200*seeds || min(sum.Renewed, sum.Refused, sum.Retried, sum.Rejected, sum.Exhausted) < 5*seeds) {
			t.Error("that is too little to prove anything")
		}
	})
}

// TestMirrors mirrors one cluster into another, with faults on both sides, and promotes or fails over.
func TestMirrors(t *testing.T) {
	results := runSeeds(t, 2, 200, chaos.NewMirrorPlan)
	t.Cleanup(func() {
		seeds, stopped := len(results), map[string]int{}
		for range seeds {
			for _, e := range (<-results).Stopped {
				stopped[e.Partition]++
			}
		}
		t.Logf("in %d seeds, these topics stopped: %v", seeds, stopped)
		if seeds >= 20 && (stopped["unclean"] < seeds/10 || stopped["compacted"] > seeds/2) {
			t.Error("that is too little to prove anything")
		}
	})
}

// TestAttach follows a source that compacts, expires and is recovered, with faults on both sides.
func TestAttach(t *testing.T) {
	results := runSeeds(t, 2, 200, chaos.NewAttachPlan)
	t.Cleanup(func() {
		var sum history.AttachWork
		seeds := len(results)
		for range seeds {
			sum.Add((<-results).Work.Attach)
		}
		t.Logf("the followed partitions of %d seeds took %+v", seeds, sum)
		// A seed that freezes its compacted topic swaps nothing, and faults may leave another with few rewrites.
		if seeds > 1 && (sum.Steps < 4*seeds || sum.Expiries < seeds || sum.Swaps < seeds/4) {
			t.Error("that is too little to prove anything")
		}
	})
}

// TestMoves adds nodes, and interrupts rebalances and drains with faults and cancels.
func TestMoves(t *testing.T) { runSeeds(t, 2, 100, chaos.NewMovePlan) }

// TestCuts checks groups and transactions after power losses that take records and markers.
func TestCuts(t *testing.T) { runSeeds(t, 3, 60, chaos.NewCutPlan) }

// TestTotalLoss loses every disk under load, and recovers from the store into a cluster of another size.
func TestTotalLoss(t *testing.T) {
	results := runSeeds(t, 4, 100, chaos.NewLossPlan)
	t.Cleanup(func() {
		seeds, replayed := len(results), 0
		for range seeds {
			replayed += (<-results).Work.Replayed
		}
		t.Logf("in %d seeds, %d records returned after the catalog's end", seeds, replayed)
		if seeds > 3 && replayed < 5*seeds {
			t.Error("that is too little to prove anything about the journal")
		}
	})
}

// TestTheFirstLeaderAfterARecoveryIsKilled needs the next leader to end the transactions that
// are open at the tier's end.
func TestTheFirstLeaderAfterARecoveryIsKilled(t *testing.T) {
	runSeeds(t, 1, 5, func(uint64) chaos.Plan {
		plan := chaos.NewLossPlan(43)
		plan.Journal = false // its recovery would end them
		return plan
	})
}

// runSeeds starts a parallel subtest for each seed. The channel has their results when
// the test's cleanup runs.
func runSeeds(t *testing.T, count, longCount uint64, planOf func(seed uint64) chaos.Plan) <-chan result {
	if kit.Long() {
		count = longCount
	}
	seeds := chaos.Seeds(t, count)
	results := make(chan result, len(seeds))
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := simulate(t, planOf(seed), os.Args[0])
			results <- r
			t.Logf(
				"%d records acknowledged, %d transactions committed and %d objects rewritten in %v of fake time, %.2f CPU seconds",
				r.Acked,
				r.Committed,
				r.Work.Rewrites,
				r.FakeTime.Round(time.Second),
				r.cpu.Seconds(),
			)
			for _, e := range r.Stopped {
				t.Logf("seed %d stopped the mirror topic %s: %s", seed, e.Partition, e.Text)
			}
			if len(r.Violations) > 0 {
				chaos.Fail(t, seed, r.dir, r.Violations)
				return
			}
			require.NoError(t, os.RemoveAll(r.dir))
		})
	}
	return results
}
