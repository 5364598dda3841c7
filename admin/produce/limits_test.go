package produce

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestPacerFlushesOnlyForALowOrUnknownLimit(t *testing.T) {
	r := &kgo.Record{Value: make([]byte, 30_000)}
	for limits, want := range map[TopicLimits]int{
		{}:                        49,
		{messageBytes: 100_000}:   33,
		{messageBytes: 1_048_588}: 0,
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

func TestTimestampRules(t *testing.T) {
	now := time.Now()
	old, early := &kgo.Record{Timestamp: now.Add(-2 * time.Hour)}, &kgo.Record{Timestamp: now.Add(2 * time.Hour)}
	limits := func(values map[string]string) TopicLimits { return TopicLimits{timestamps: timestampRulesOf(values)} }

	l := limits(map[string]string{
		"log.message.timestamp.after.max.ms": "3600000",
		"log.cleanup.policy":                 "delete",
		"log.retention.hours":                "1",
	})
	require.True(t, l.MayRefuse(early))
	require.False(t, l.MayRefuse(old))
	require.Contains(t, l.TimestampWarning(old, now), "retention.ms")
	require.Empty(t, l.TimestampWarning(&kgo.Record{Timestamp: time.UnixMilli(-1)}, now))

	l = limits(map[string]string{
		"message.timestamp.before.max.ms": "0",
		"cleanup.policy":                  "compact",
		"retention.ms":                    "1",
	})
	require.True(t, l.MayRefuse(old))
	require.False(t, l.MayRefuse(&kgo.Record{}))
	require.Empty(t, l.TimestampWarning(old, now))

	l = limits(map[string]string{"message.timestamp.before.max.ms": "0", "message.timestamp.type": "LogAppendTime"})
	require.False(t, l.MayRefuse(old))
	require.Contains(t, l.TimestampWarning(old, now), "LogAppendTime")
}
