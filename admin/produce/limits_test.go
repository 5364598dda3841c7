package produce

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPacerFlushesOnlyForALowOrUnknownLimit(t *testing.T) {
	r := &kgo.Record{Value: make([]byte, 30_000)}
	for limits, want := range map[TopicLimits]int{
		{}:                               49,
		{messageBytes: 100_000}:          33,
		{messageBytes: brokerBatchBytes}: 0,
		{messageBytes: 8 << 20, segmentBytes: 1 << 20}: 2,
	} {
		pace, flushes := BatchLimiter{TopicLimits: limits}, 0
		for range 100 {
			if pace.NeedsFlushBefore(r) {
				flushes++
			}
		}
		require.Equal(t, want, flushes, "%+v", limits)
	}
}
