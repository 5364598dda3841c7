package consume

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

func plainBatch(offset int64) recordbatch.Batch {
	b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: cluster.Offset(offset)})
	b.Add(1, nil, []byte("v"))
	return b.Build()
}

func TestOnlyCommittedAndPlainRecordsCountAsHidden(t *testing.T) {
	write := func(id cluster.ProducerID) recordbatch.Batch {
		b := recordbatch.NewBuilder(recordbatch.Options{Transactional: true, Producer: &recordbatch.Producer{ID: id}})
		b.Add(1, nil, []byte("v"))
		return b.Build()
	}
	end := func(id cluster.ProducerID, m recordbatch.Marker) recordbatch.Batch {
		return recordbatch.NewMarkerBatch(recordbatch.Options{Producer: &recordbatch.Producer{ID: id}}, 1, m)
	}
	commit, abort := recordbatch.Marker{
		Type: recordbatch.ControlCommit,
	}, recordbatch.Marker{
		Type: recordbatch.ControlAbort,
	}
	for name, c := range map[string]struct {
		log  []recordbatch.Batch
		want bool
	}{
		"open":                 {[]recordbatch.Batch{write(1), write(2)}, false},
		"plain":                {[]recordbatch.Batch{write(1), plainBatch(1)}, true},
		"committed":            {[]recordbatch.Batch{write(1), write(2), end(2, commit)}, true},
		"aborted":              {[]recordbatch.Batch{write(1), write(2), end(2, abort), end(2, commit)}, false},
		"an earlier one's end": {[]recordbatch.Batch{write(1), end(2, commit)}, false},
	} {
		for times, hasRecords := range map[Times]bool{AllTimes: true, {1, 2}: true, {0, 1}: false, {2, 3}: false} {
			search := committedSearch{times: times, open: map[partitionProducer]bool{}}
			for _, b := range c.log {
				search.visit(0, b)
			}
			require.Equal(t, c.want && hasRecords, search.found, "%s, %v", name, times)
		}
	}
}

func TestAReadWaitsOnlyForHiddenRecords(t *testing.T) {
	for name, c := range map[string]struct {
		open, wait    time.Duration
		hides, hiding bool
	}{
		"nothing hidden":    {time.Hour, 0, false, false},
		"a short one":       {time.Second, time.Second, true, false},
		"one that stays on": {time.Hour, 2 * time.Second, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, searches := time.Now(), 0
			held, hiding, err := awaitCommitted(t.Context(), []Range{{0, 0, 9}}, transactionPatience,
				func([]Range) ([]Range, error) {
					if time.Since(began) >= c.open {
						return nil, nil
					}
					return []Range{{0, 5, 9}}, nil
				},
				func([]Range) (bool, error) { searches++; return c.hides, nil })
			require.NoError(t, err)
			require.Equal(t, c.hiding, hiding, name)
			require.Equal(t, c.wait, time.Since(began), name)
			require.Equal(t, c.open == time.Hour, len(held) == 1, name)
			require.Equal(t, 1, searches, "the same offsets are read once")
		})
	}
}

func TestBatchesAreReadDespiteOtherPartitions(t *testing.T) {
	// Each answer has one batch and a half. Partition 1 starts at offset 5, and partition 2 fails.
	fetch := func(parts []FetchPartition) (answers []kmsg.FetchResponseTopicPartition, _ error) {
		for _, p := range parts {
			a := kmsg.FetchResponseTopicPartition{Partition: p.Partition}
			switch {
			case p.Partition == 1 && p.Offset < 5:
				a.ErrorCode, a.LogStartOffset = kerr.OffsetOutOfRange.Code, 5
			case p.Partition == 2:
				a.ErrorCode = kerr.KafkaStorageError.Code
			default:
				a.RecordBatches = append(plainBatch(p.Offset), plainBatch(p.Offset + 1)[:30]...)
			}
			answers = append(answers, a)
		}
		return answers, nil
	}
	got := map[int32][]cluster.Offset{}
	err := readFromLeader([]Range{{0, 1, 3}, {1, 0, 7}, {2, 0, 9}, {3, 0, 9}}, fetch,
		func(partition int32, b recordbatch.Batch) bool {
			got[partition] = append(got[partition], b.BaseOffset())
			return partition != 3
		})
	require.ErrorIs(t, err, kerr.KafkaStorageError)
	require.Equal(t, map[int32][]cluster.Offset{0: {1, 2}, 1: {5, 6}, 3: {0}}, got)
}

func TestDumpsOfOtherToolsGetARemedy(t *testing.T) {
	for _, dump := range []string{`{"topic":"t","value":"v"}`, `{"partition":0,"tstype":"create","payload":"v"}`} {
		_, err := ParseJSONRecord([]byte(dump))
		require.ErrorContains(t, err, "kcat -J and rpk")
	}
}
