package consume

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"strandline/broker/mirror"
)

func TestOnlyRangesThatOverlapAGapTouchIt(t *testing.T) {
	gaps := mirror.Gaps{{Partition: 1, First: 100, Last: 199}}
	for r, touches := range map[Range]bool{
		{1, 0, 100}: false, {1, 200, 300}: false, {0, 0, 300}: false, {1, 150, 150}: false,
		{1, 0, 101}: true, {1, 199, 300}: true, {1, 120, 130}: true,
	} {
		assert.Equal(t, touches, len(GapsIn(gaps, []Range{r})) == 1, r)
	}
}

func TestAGapHasTheTimesBetweenItsNeighbours(t *testing.T) {
	for name, c := range map[string]struct {
		gap            gapTimes
		touch, keepOff []Times
	}{
		"in order": {
			gapTimes{before: []int64{20, 10}, after: []int64{50, 60}},
			[]Times{{0, 21}, {30, 40}, {50, 70}, AllTimes},
			[]Times{{0, 20}, {51, 70}, {30, 30}},
		},
		"a late record follows": {
			gapTimes{before: []int64{20, 10}, after: []int64{5, 60}}, []Times{{30, 40}, {0, 5}}, []Times{{61, 70}},
		},
		"a record from the future precedes": {
			gapTimes{before: []int64{90, 10}, after: []int64{50, 60}}, []Times{{30, 40}, {95, 99}}, []Times{{0, 10}},
		},
		"records are out of order around it": {
			gapTimes{before: []int64{20, 55, 10}, after: []int64{50, 15}},
			[]Times{{14, 16}, {52, 54}},
			[]Times{{0, 15}, {56, 70}},
		},
		"at the log's end":   {gapTimes{before: []int64{20}}, []Times{{900, 999}}, []Times{{0, 20}}},
		"at the log's start": {gapTimes{after: []int64{50}}, []Times{{0, 1}}, []Times{{51, 70}}},
		"unread":             {gapTimes{}, []Times{{0, 1}, {900, 999}}, nil},
	} {
		for _, times := range c.touch {
			assert.True(t, c.gap.mayHave(times), "%s: %v", name, times)
		}
		for _, times := range c.keepOff {
			assert.False(t, c.gap.mayHave(times), "%s: %v", name, times)
		}
	}
}
