package produce

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAHoldEndsAndKeepsTheOrder(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*hold)
		want []int64
	}{
		"proof":   {func(h *hold) { h.add(&kgo.Record{Offset: 3}, false) }, []int64{0, 1, 2, 3}},
		"size":    {func(h *hold) { h.add(&kgo.Record{Offset: 3, Value: make([]byte, holdBytes)}, true) }, []int64{0, 1, 2, 3}},
		"time":    {func(*hold) { time.Sleep(holdTime); synctest.Wait() }, []int64{0, 1, 2}},
		"refusal": {func(h *hold) { h.discard(); h.release() }, []int64{0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var sent []int64
			h := &hold{send: func(r *kgo.Record) { sent = append(sent, r.Offset) }}
			for offset := range int64(3) {
				h.add(&kgo.Record{Offset: offset}, offset > 0)
			}
			h.mu.Lock() // the timer writes under this lock
			early := slices.Clone(sent)
			h.mu.Unlock()
			require.Equal(t, []int64{0}, early, name)
			c.end(h)
			require.Equal(t, c.want, sent, name)
			h.add(&kgo.Record{Offset: 9}, true)
			require.Len(t, sent, len(c.want)+1, "%s: it holds only once", name)
		})
	}
}

func TestAnOlderRecordFromAnotherPartitionIsRefused(t *testing.T) {
	origins := keyOrigins{}
	add := func(key string, partition int32, millis int64) error {
		return origins.add(&kgo.Record{Key: []byte(key), Partition: partition, Timestamp: time.UnixMilli(millis)})
	}
	require.NoError(t, add("a", 0, 50))
	require.NoError(t, add("a", 0, 40), "within a partition, the offsets give the order")
	require.NoError(t, add("b", 1, 10))
	require.NoError(t, add("a", 1, 40))
	require.ErrorContains(t, add("a", 2, 39), "newer one of its key from partition 1")
}
