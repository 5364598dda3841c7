package cost

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	warmWindowMin = 4 // steps
	// warmFallMax is the largest fall of the cost that counts as none.
	warmFallMax = 0.03
	// warmCompilerMax is the largest share of the CPU time that a warm JVM spends on compiling.
	warmCompilerMax = 0.05
)

// isWarm reports whether a JVM's CPU time per byte has stopped falling. For each step of the
// warm-up, costs has that time, and compiling has the compiler's share of all CPU time.
//
// It looks at the last three windows of steps. They grow with the series, because a JVM that
// warms up slowly also has long plateaus. All of these must hold:
//
//   - No window's median is below an earlier window's. Medians ignore a single slow step.
//   - The last window has no new lowest cost. Noise mostly adds cost, so this shows a hidden fall.
//   - The compiler is nearly idle. While it has a backlog, a level cost will fall again.
func isWarm(costs, compiling []float64) bool {
	steps := len(costs)
	window := max(warmWindowMin, steps/8)
	if steps < 3*window {
		return false
	}
	fell := func(from, to float64) bool { return to < from*(1-warmFallMax) }
	windows := slices.Collect(slices.Chunk(costs[steps-3*window:], window))
	first, second, last := median(windows[0]), median(windows[1]), median(windows[2])
	if fell(first, second) || fell(max(first, second), last) {
		return false
	}
	if fell(slices.Min(costs[:steps-window]), slices.Min(windows[2])) {
		return false
	}
	return median(compiling[steps-window:]) <= warmCompilerMax
}

const neverWarm = -1

// stepsUntilWarm applies isWarm after each of 100 steps, as a warm-up does.
func stepsUntilWarm(step func(i float64) (cost, compiling float64)) int {
	var costs, shares []float64
	for i := range 100 {
		cost, share := step(float64(i))
		costs = append(costs, cost)
		shares = append(shares, share)
		if isWarm(costs, shares) {
			return len(costs)
		}
	}
	return neverWarm
}

func TestWarmUpEndsOnlyOnALevelCost(t *testing.T) {
	require.Equal(t, 3*warmWindowMin, stepsUntilWarm(func(float64) (float64, float64) { return 20, 0.01 }))
	slowFall := func(i float64) (float64, float64) { return 60 * math.Pow(0.995, i), 0 }
	require.Equal(t, neverWarm, stepsUntilWarm(slowFall))
}

func TestWarmUpOutlastsPlateaus(t *testing.T) {
	plateau := func(steps, compiling float64) int {
		return stepsUntilWarm(func(i float64) (float64, float64) {
			if i < steps {
				return 60, compiling
			}
			return 20, 0
		})
	}
	require.Greater(t, plateau(40, 0.2), 40+2*warmWindowMin, "a long one, while the compiler works")
	require.Greater(t, plateau(11, 0), 11+2*warmWindowMin, "a short one, while the compiler is idle")
}

func TestWarmUpOutlastsADisturbance(t *testing.T) {
	require.Greater(t, stepsUntilWarm(func(i float64) (float64, float64) {
		if i >= 14 && i < 14+warmWindowMin {
			return 90, 0
		}
		return max(20, 60-i), 0
	}), 40)
}

func TestWarmUpEndsAfterTheFallDespiteNoise(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		steps := stepsUntilWarm(func(i float64) (float64, float64) {
			return max(20, 60-i) * (1 + 0.15*random.Float64()), 0
		})
		require.Greater(t, steps, 40, "seed %d", seed)
	}
}
