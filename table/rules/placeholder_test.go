package rules

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAShortValueInAColumnWithLargeOnesMayBeAPlaceholder(t *testing.T) {
	sizes := []ValueSize{{"name", LargeValueBytes - 1}, {"notes", LargeValueBytes}}
	s := Source{}.WithLargeValues(sizes).WithLargeValues(sizes)
	require.Equal(t, []string{"notes"}, s.LargeColumns)
	for _, v := range []ValueSize{{"name", 5}, {"notes", 0}, {"notes", placeholderBytesMax + 1}} {
		require.NoError(t, s.CheckShortValues(Row{}, []ValueSize{v}), v)
	}
	err := s.CheckShortValues(Row{Offset: 7}, []ValueSize{{"name", 5}, {"notes", placeholderBytesMax}})
	require.ErrorAs(t, err, new(*StopError))
	require.Regexp(t, `offset 7 .*"notes".*--placeholder`, err.Error())
}
