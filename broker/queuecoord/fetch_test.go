package queuecoord

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/queue"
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
					Quota:    &k.quota,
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

func TestAQuotaIsChargedBeforeRecordsAreLocked(t *testing.T) {
	bubble(t, func(k *kit) {
		size := len(batchOf("a"))
		for range 3 {
			k.write("a")
		}
		s, began := k.session("m"), time.Now()
		k.quota.limit = 1
		k.is("", k.fetch(s))
		require.Zero(k, time.Since(began), "a refusal ends the wait")
		k.quota.limit = 0
		k.is("0-2#1", k.fetch(s))
		k.is(3*size, k.quota.used)

		require.NoError(k, k.acknowledge(s, 0, 0, queue.Release))
		k.is("0-0#2", k.fetch(s))
		k.is(4*size, k.quota.used) // the batches that are still locked are refunded
	})
}

func TestOnlyTheRecordsOfALeavingMemberWait(t *testing.T) {
	release := func(closing bool) func(*kit, *Session) {
		return func(k *kit, s *Session) {
			acks := []queue.Ack{{OffsetRange: queue.OffsetRange{End: 1}, Type: queue.Release}}
			require.NoError(k, s.Acknowledge(k.jobs.TopicPartition(), acks, closing).Wait(k.Context()))
		}
	}
	for name, c := range map[string]struct {
		free func(*kit, *Session)
		wait time.Duration
	}{
		"a release":         {release(false), 0},
		"a closing release": {release(true), 250 * time.Millisecond},
		"a close":           {func(_ *kit, s *Session) { s.Close() }, 250 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(k *kit) {
				k.write("a")
				first, began := k.session("first"), time.Now()
				k.is("0-0#1", k.fetch(first))
				c.free(k, first)
				k.is("0-0#2", k.fetch(k.session("second")))
				k.is(c.wait, time.Since(began))
			})
		})
	}
}
