package consume

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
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

func TestTheLookupFollowsItsPagesUntilOneFails(t *testing.T) {
	var ranges []Range
	for p := range int32(report.OtherTimesRangesMax + 1) {
		ranges = append(ranges, Range{p, 0, 20})
	}
	// Each page rules out ten offsets of each range, and repeats five, as after a merge of objects.
	lookUp := func(pages int) OtherTimes {
		return findOtherTimes(ranges, func(asked []report.OffsetRange) (page report.OtherTimes, _ error) {
			require.LessOrEqual(t, len(asked), report.OtherTimesRangesMax)
			if pages--; pages < 0 {
				return page, errors.New("the broker has stopped")
			}
			for _, r := range asked {
				page.Skip = append(page.Skip,
					report.OffsetRange{Partition: r.Partition, From: max(r.From-5, 0), End: r.From + 10})
				if r.From += 10; r.From < r.End {
					page.Rest = append(page.Rest, r)
				}
			}
			return page, nil
		})
	}
	first, last := ranges[0], ranges[len(ranges)-1]
	require.Equal(t, []Range{first}, lookUp(0).Remove(first))
	require.Equal(t, []Range{{0, 10, 20}}, lookUp(1).Remove(first))
	require.Equal(t, []Range{last}, lookUp(2).Remove(last))
	require.Equal(t, []Range{last}, lookUp(4)[last.Partition])
}
