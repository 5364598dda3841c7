package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/cmd/report"
)

func TestStatusListsFewInternalPartitions(t *testing.T) {
	var out strings.Builder
	printDegraded(&out, slices.Concat(
		slices.Repeat([]report.Partition{{Topic: "__consumer_offsets", UnderReplicated: true}}, 45),
		slices.Repeat([]report.Partition{{Topic: "__consumer_offsets", UnderMinISR: true}}, 5),
		slices.Repeat([]report.Partition{{Topic: "orders", UnderReplicated: true}}, 6),
	))
	require.Equal(t, 5, strings.Count(out.String(), "below min ISR"))
	require.Equal(t, 6, strings.Count(out.String(), "orders"))
	require.Equal(t, 5+listedInternalMax, strings.Count(out.String(), "__consumer_offsets"))
	require.Contains(t, out.String(), "and 42 more")
}
