package topic

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/mirror"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
)

func TestACutHasOnlyRecordsThatAreKnownToBeOlder(t *testing.T) {
	const old, before = retention.EarliestTimestamp, retention.EarliestTimestamp + 10
	for name, c := range map[string]struct {
		timestamps []int64 // of the offsets 0 to 4, of which 1 to 3 are cut
		newStart   int64
		refusal    string
	}{
		"older":           {[]int64{old, old, old, before - 1, before}, 4, ""},
		"outside the cut": {[]int64{-1, old, old, old, -1}, 4, ""},
		"newer":           {[]int64{before, old, before, -1, old}, 2, ""},
		"none":            {[]int64{old, -1, old, old, old}, 4, "offset 1 has no timestamp"},
		"in seconds":      {[]int64{old, old, old, old - 1, old}, 4, "offset 3 has no timestamp"},
	} {
		batch := recordbatch.NewBuilder(recordbatch.Options{})
		for _, timestamp := range c.timestamps {
			batch.Add(timestamp, nil, nil)
		}
		cuts := []PartitionTrim{{Old: 1, New: 4}}
		check := newAgeCheck(cuts, before)
		more := check.visit(0, batch.Build())
		require.Equal(t, c.newStart, cuts[0].New, name)
		require.Equal(t, c.refusal == "" && c.newStart == 4, more, name)
		if c.refusal == "" {
			require.NoError(t, check.refusal, name)
		} else {
			require.ErrorContains(t, check.refusal, c.refusal, name)
		}
	}
}

func TestABatchThatCannotBeReadMayBeNew(t *testing.T) {
	batch := recordbatch.NewBuilder(recordbatch.Options{})
	batch.Add(retention.EarliestTimestamp, nil, nil)
	garbled := batch.Build()
	clear(garbled[recordbatch.HeaderBytes:])
	check := newAgeCheck([]PartitionTrim{{New: 1}}, retention.EarliestTimestamp+1)
	require.False(t, check.visit(0, garbled))
	require.ErrorContains(t, check.refusal, "cannot be read")
}

func TestATrimByTimeEndsBeforeAGapThatPrecedesItsFirstKeptRecord(t *testing.T) {
	gaps := mirror.Gaps{
		{Partition: 0, First: 100, Last: 199, Offsets: 100},
		{Partition: 1, First: 100, Last: 199, Offsets: 40}, // several gaps, with records between them
	}
	cuts := []PartitionTrim{{New: 200}, {New: 201}, {New: 100}, {Old: 150, New: 200}, {Partition: 1, New: 200}}
	keepGaps(cuts, gaps)
	require.Equal(t,
		[]PartitionTrim{{New: 100}, {New: 201}, {New: 100}, {Old: 150, New: 150}, {Partition: 1, New: 200}}, cuts)
}
