package cost

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// figures has a value for each round, by unit.
type figures map[string][]float64

func (f figures) note(unit string, v float64) { f[unit] = append(f[unit], v) }

// report makes the medians the benchmark's result.
func (f figures) report(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	for _, unit := range slices.Sorted(maps.Keys(f)) {
		b.Logf("%s: %.2f", unit, f[unit])
		b.ReportMetric(median(f[unit]), unit)
	}
}

// roundsOf leaves one round for the short form.
func roundsOf(full int) int {
	if testing.Short() {
		return 1
	}
	return full
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

func medianAndRange(values []float64) string {
	return fmt.Sprintf("%s (%s–%s)", rounded(median(values)), rounded(slices.Min(values)), rounded(slices.Max(values)))
}

// rounded formats a figure for a table.
func rounded(v float64) string {
	switch {
	case v < 0.995:
		return fmt.Sprintf("%.2f", v)
	case v < 9.95:
		return fmt.Sprintf("%.1f", v)
	}
	digits := strconv.Itoa(int(v + 0.5))
	for at := len(digits) - 3; at > 0; at -= 3 {
		digits = digits[:at] + "," + digits[at:]
	}
	return digits
}

func TestMedianAndRange(t *testing.T) {
	require.Equal(t, "3.1 (0.25–4,028)", medianAndRange([]float64{4027.6, 0.251, 3.14}))
	require.Equal(t, "25 (10–1,000)", medianAndRange([]float64{30, 9.99, 999.7, 20}))
}
