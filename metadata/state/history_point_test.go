package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyARestoreLosesAPoint(t *testing.T) {
	epoch := func(previous, index uint64, sum uint32) HistoryMark {
		return HistoryMark{Previous: previous, Index: index, Sum: sum}
	}
	history := func(applied uint64, marks ...HistoryMark) History { return History{Applied: applied, Marks: marks} }
	first, second := epoch(0, 3, 1), epoch(10, 13, 2)
	refusal := HistoryMark{Previous: 14, Index: 15, Sum: 9, Refused: true}
	point := history(20, HistoryMark{}, first, second, refusal).Point()
	for name, c := range map[string]struct {
		now         History
		lost, known bool
	}{
		"the same epoch":               {history(25, first, second, refusal), false, true},
		"a refusal by one node":        {history(25, first, second), false, true},
		"a restart":                    {history(23, first, second, epoch(20, 23, 3)), false, true},
		"marks begin within the epoch": {history(25, epoch(16, 16, 0)), false, true},
		"marks begin later":            {history(90, epoch(70, 73, 3)), false, false},
		"one command is missing":       {history(22, first, second, epoch(19, 22, 3)), true, true},
		"the index has passed it":      {history(99, first, second, epoch(14, 17, 3)), true, true},
		"an earlier epoch":             {history(9, first, epoch(5, 8, 3)), true, true},
		"another epoch at its index":   {history(99, first, epoch(10, 13, 3)), true, true},
	} {
		lost, known := c.now.HasLost(point)
		require.Equal(t, c.lost, lost, name)
		require.Equal(t, c.known, known, name)
	}
}
