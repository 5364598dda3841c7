package consume

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/client"
	ops "strandline/admin/consume"
)

func TestCountAndLastNeedOnlyAPartOfTheRange(t *testing.T) {
	asked := ops.Selection{Ranges: []ops.Range{{Partition: 0, End: 50}, {Partition: 1, End: 50}}, Times: ops.AllTimes}
	w := gapWatch{asked: asked}
	w.notePrinted(recordPosition{partition: 1, offset: 40, millis: 7})
	w.notePrinted(recordPosition{partition: 1, offset: 42, millis: 9})

	require.Equal(t, asked, w.needed(3, 0), "a lost record may be the third")
	require.Equal(t, asked, w.needed(0, 3))
	require.Equal(t, []ops.Range{{Partition: 0}, {Partition: 1, End: 42}}, w.needed(2, 0).Ranges)
	require.Equal(t, ops.Selection{
		Ranges: []ops.Range{{Partition: 0, End: 50}, {Partition: 1, From: 40, End: 50}},
		Times:  ops.Times{From: 7, Until: ops.AllTimes.Until},
	}, w.needed(0, 2))
}

func TestAGapAtTheLogsEndConcernsAReadUnlessAnOffsetEndsIt(t *testing.T) {
	f, span := &consumeFlags{}, offsetSpan{from: 3, end: 10}
	f.to.Kind = client.AtLatest
	require.Equal(t, ops.Range{Partition: 1, From: 3, End: 11}, f.rangeToWatch(1, span))
	f.to.Kind, f.to.N = client.AtOffset, 10
	require.Equal(t, ops.Range{Partition: 1, From: 3, End: 10}, f.rangeToWatch(1, span))
}
