package remotelog

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFairShareUsesTheBudgetAndNoMore(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		demands := make([]int64, rng.IntN(20))
		var wanted, given int64
		for i := range demands {
			demands[i] = rng.Int64N(1 << rng.IntN(12))
			wanted += demands[i]
		}
		share := fairShare(demands, 2000)
		for _, d := range demands {
			given += min(d, share)
		}
		require.LessOrEqual(t, given, int64(2000))
		require.GreaterOrEqual(t, given, min(wanted, 2000-int64(len(demands))), "%v: %d", demands, share)
	}
}
