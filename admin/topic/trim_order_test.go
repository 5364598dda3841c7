package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/consume"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
)

const trimMs = retention.EarliestTimestamp + 1000

func batchAt(timestamps ...int64) recordbatch.Batch {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	for _, ms := range timestamps {
		b.Add(ms, nil, []byte("v"))
	}
	return b.Build()
}

func TestAnEmptyCutSaysWhy(t *testing.T) {
	cuts := []PartitionTrim{
		{Partition: 0, End: 3},
		{Partition: 1, End: 3},
		{Partition: 2, Old: 1, New: 1, End: 3},
		{Partition: 3, New: 1, End: 3},
		{Partition: 4, Old: 3, New: 3, End: 3},
	}
	s := newOlderSearch(cuts, trimMs)
	require.Len(t, s.startWindow(0), 3)
	require.False(t, s.visit(0, batchAt(trimMs, trimMs+1, trimMs-1)))
	require.True(t, s.visit(1, batchAt(trimMs, trimMs, -1)))
	require.True(t, s.visit(2, batchAt(trimMs-1, trimMs, trimMs)), "the older record is below the log's start")
	require.Contains(t, cuts[0].Note, "out of order: older records, such as offset 2,")
	require.Equal(t, []string{firstIsNewNote, firstIsNewNote, "", ""},
		[]string{cuts[1].Note, cuts[2].Note, cuts[3].Note, cuts[4].Note})
	require.Len(t, s.open, 2)
}

func TestTheSampleOfALogHasBothEnds(t *testing.T) {
	for offsets, windows := range map[int64]int{1: 1, 501: 2, 4000: 8, 1_000_000: 8} {
		s := newOlderSearch([]PartitionTrim{{Old: 7, New: 7, End: 7 + offsets}}, trimMs)
		var all []consume.Range
		for window := range orderWindows {
			all = append(all, s.startWindow(window)...)
		}
		require.Len(t, all, windows)
		require.EqualValues(t, 7, all[0].From)
		require.Equal(t, 7+offsets, all[windows-1].End)
	}
}
