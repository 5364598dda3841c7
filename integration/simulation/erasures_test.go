package simulation

import (
	"testing"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
)

// TestErasures runs `topic erase` among faults, and then loses every machine during one more erasure.
func TestErasures(t *testing.T) {
	results := runSeeds(t, 2, 100, chaos.NewErasurePlan)
	t.Cleanup(func() {
		var sum history.ErasureWork
		seeds, rewrites := len(results), 0
		for range seeds {
			w := (<-results).Work
			sum.Add(w.Erasures)
			rewrites += w.Rewrites
		}
		t.Logf("the erasures of %d seeds rewrote %d objects: %+v", seeds, rewrites, sum)
		if sum.Proofs < 2*seeds || rewrites < 2*seeds || (seeds > 2 && sum.Failures < seeds) {
			t.Error("that is too little to prove anything")
		}
	})
}
