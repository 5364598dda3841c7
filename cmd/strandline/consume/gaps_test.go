package consume

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	ops "strandline/admin/consume"
)

func TestCountAndLastNeedOnlyAPartOfTheRange(t *testing.T) {
	asked := ops.Selection{Ranges: []ops.Range{{Partition: 0, End: 50}, {Partition: 1, End: 50}}, Times: ops.AllTimes}
	w := gapWatch{asked: asked}
	w.notePrinted(&kgo.Record{Partition: 1, Offset: 40, Timestamp: time.UnixMilli(7)})
	w.notePrinted(&kgo.Record{Partition: 1, Offset: 42, Timestamp: time.UnixMilli(9)})

	require.Equal(t, asked, w.needed(3, 0), "a lost record may be the third")
	require.Equal(t, asked, w.needed(0, 3))
	require.Equal(t, []ops.Range{{Partition: 0}, {Partition: 1, End: 42}}, w.needed(2, 0).Ranges)
	require.Equal(t, ops.Selection{
		Ranges: []ops.Range{{Partition: 0, End: 50}, {Partition: 1, From: 40, End: 50}},
		Times:  ops.Times{From: 7, Until: ops.AllTimes.Until},
	}, w.needed(0, 2))
}
