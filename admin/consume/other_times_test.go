package consume

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyOtherTimesAreRemoved(t *testing.T) {
	other := OtherTimes{1: {{1, 10, 20}, {1, 30, 40}}}
	for r, want := range map[Range][]Range{
		{0, 0, 50}:  {{0, 0, 50}},
		{1, 0, 50}:  {{1, 0, 10}, {1, 20, 30}, {1, 40, 50}},
		{1, 9, 31}:  {{1, 9, 10}, {1, 20, 30}},
		{1, 19, 41}: {{1, 20, 30}, {1, 40, 41}},
		{1, 20, 30}: {{1, 20, 30}},
		{1, 22, 25}: {{1, 22, 25}},
		{1, 10, 20}: nil,
		{1, 50, 45}: nil,
	} {
		require.Equal(t, want, other.Remove(r), r)
	}
}

func TestPagesMayOverlap(t *testing.T) {
	other := OtherTimes{}
	for _, r := range []Range{{1, 0, 10}, {1, 5, 20}, {1, 5, 15}, {1, 30, 40}} {
		other.add(r)
	}
	require.Equal(t, OtherTimes{1: {{1, 0, 20}, {1, 30, 40}}}, other)
}
