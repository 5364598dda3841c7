package simulation

import (
	"testing"

	"strandline/integration/kit/chaos"
)

// TestPlannedOperations moves leaders in every planned way. Without a fault, even producers that have acks=1 or lack
// idempotence must lose and double nothing.
func TestPlannedOperations(t *testing.T) {
	results := runSeeds(t, 2, 100, chaos.NewHandoverPlan)
	t.Cleanup(func() {
		seeds, redirected := len(results), 0
		for range seeds {
			redirected += (<-results).Work.Redirected
		}
		t.Logf("in %d seeds, %d batches were sent to a former leader", seeds, redirected)
		if redirected < 20*seeds {
			t.Error("that is too little to prove anything")
		}
	})
}

// TestInterruptedHandovers has the controller, the leader or the successor fail at each step of a handover.
func TestInterruptedHandovers(t *testing.T) { runSeeds(t, 2, 90, chaos.NewInterruptedHandoverPlan) }
