package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/output"
	ops "strandline/admin/topic"
)

func TestAnOldestTimestampThatIsNotExactSaysSo(t *testing.T) {
	const first, second = "1970-01-01T00:00:01Z", "1970-01-01T00:00:02Z"
	for _, c := range []struct {
		history ops.History
		text    string
	}{
		{ops.History{}, first + "\n"},
		{ops.History{OldestOrLater: true}, first + " or later; the oldest object"},
		{ops.History{OldestOrLater: true, OldestAtLatestMs: 2000}, "between " + first + " and " + second + ";"},
		{ops.History{OldestOrEarlier: true}, first + " or earlier; records"},
		{ops.History{OldestOrEarlier: true, OldestOrLater: true, OldestAtLatestMs: 2000}, "about " + first + ";"},
	} {
		c.history.OldestMs = output.IntOf(int64(1000))
		require.Contains(t, historyCells(c.history), "\t1970-01-01\t")
		require.Contains(t, historyLines(c.history), "oldest timestamp\t"+c.text)
	}
}
