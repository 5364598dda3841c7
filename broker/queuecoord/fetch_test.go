package queuecoord

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
)

func TestMinBytesHoldsBackOnlyAFetchThatCouldTakeEverything(t *testing.T) {
	for name, c := range map[string]struct {
		valueBytes, minBytes int
		records              int64
		took                 time.Duration
	}{
		"the end of the log":       {valueBytes: 1000, minBytes: 1 << 20, records: 10, took: time.Second},
		"more bytes":               {valueBytes: 1000, minBytes: 9500, records: 10},
		"more records":             {valueBytes: 1000, minBytes: 1 << 20, records: 9},
		"more than one read takes": {valueBytes: localReadBytesMax / 9, minBytes: 2 * localReadBytesMax, records: 10},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(k *kit) {
				for range 10 {
					k.write(strings.Repeat("x", c.valueBytes))
				}
				p, began := &FetchPartition{TopicPartition: k.jobs.TopicPartition()}, time.Now()
				k.session("m").Fetch(k.Context(), &Fetch{
					Parts:    []*FetchPartition{p},
					Want:     FetchLimits{Records: c.records, Bytes: 50 << 20, MinOneBatch: true},
					MinBytes: c.minBytes,
					Deadline: began.Add(time.Second),
					Attempt:  func(try func()) { try() },
				})
				(&partition.ReadResult{Regions: p.Regions}).Release()
				require.NoError(k, p.Err)
				require.NotEmpty(k, p.Deliveries)
				k.is(c.took, time.Since(began))
			})
		})
	}
}
