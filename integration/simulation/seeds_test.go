package simulation

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
)

// TestSeeds runs clusters of three to five nodes through the faults of each seed.
func TestSeeds(t *testing.T) {
	if input := os.Getenv(jobVariable); input != "" {
		runChild(t, input)
		return
	}
	runSeeds(t, 10, 500, chaos.NewPlan)
}

// TestLoneBroker runs the same workload and faults against one node.
func TestLoneBroker(t *testing.T) {
	runSeeds(t, 2, 50, func(seed uint64) chaos.Plan {
		plan := chaos.NewPlan(seed)
		plan.Nodes, plan.Voters, plan.Grows = 1, 1, false
		return plan
	})
}

func runSeeds(t *testing.T, count, longCount uint64, planOf func(seed uint64) chaos.Plan) {
	if kit.Long() {
		count = longCount
	}
	for _, seed := range chaos.Seeds(t, count) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			r := simulate(t, planOf(seed), "")
			t.Logf("%d records acknowledged and %d transactions committed in %v of fake time, %.2f CPU seconds",
				r.Acked, r.Committed, r.FakeTime.Round(time.Second), r.cpu.Seconds())
			if len(r.Violations) > 0 {
				chaos.Fail(t, seed, r.dir, r.Violations)
				return
			}
			require.NoError(t, os.RemoveAll(r.dir))
		})
	}
}
