package consume

import (
	"testing"

	"github.com/stretchr/testify/require"

	ops "strandline/admin/consume"
)

func TestOffsetsOfOtherTimesAreNotCounted(t *testing.T) {
	other := ops.OtherTimes{0: {{From: 10, End: 20}}, 2: {{Partition: 2, End: 30}}}
	spans := map[int32]offsetSpan{0: {5, 30}, 1: {0, 7}, 2: {0, 30}, 3: {9, 9}}
	require.EqualValues(t, 22, offsetsToRead(other, spans, nil))
	require.EqualValues(t, 12, offsetsToRead(other, spans, map[int32]int64{0: 8, 1: 7}))
}
