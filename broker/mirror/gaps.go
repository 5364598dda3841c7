package mirror

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// ErrGapTooNarrow means that a gap has fewer offsets than the log has open transactions.
var ErrGapTooNarrow = errors.New("the gap has no room for the markers of all open transactions")

// GapMarkers returns the abort markers that carry a log over offsets which the source deleted before they were copied
// (M2).
//
// The outcome of the open transactions is lost. Without a marker, each would block uploads for ever, or be committed by
// its producer's next transaction. The last marker ends the gap, so the log's end is right even if the source is empty.
// An empty batch would break more clients.
func GapMarkers(open []producerstate.OpenTxn, gap request.OffsetRange) (batches []byte, _ error) {
	if len(open) == 0 {
		open = []producerstate.OpenTxn{{ProducerID: producerstate.MirroredBit - 1}}
	}
	first := gap.To - cluster.Offset(len(open))
	if first < gap.From {
		return nil, ErrGapTooNarrow
	}
	for i, txn := range open {
		options := recordbatch.Options{
			BaseOffset: first + cluster.Offset(i),
			Producer:   &recordbatch.Producer{ID: txn.ProducerID, Epoch: txn.ProducerEpoch},
		}
		abort := recordbatch.Marker{Type: recordbatch.ControlAbort, CoordinatorEpoch: max(txn.CoordinatorEpoch, 0)}
		// With the present time, a lookup by time would end at the marker.
		batches = append(batches, recordbatch.NewMarkerBatch(options, recordbatch.NoTimestamp, abort)...)
	}
	return batches, nil
}

// Gap is a range of a partition's offsets that the source deleted before they were copied.
type Gap struct {
	Partition int32          `json:"partition"`
	First     cluster.Offset `json:"first"`
	Last      cluster.Offset `json:"last"`
	// Offsets counts the missing ones. Only a partition's oldest Gap can lack fewer than all from First to Last. It then
	// stands for several whose ranges are no longer kept.
	Offsets int64 `json:"offsets"`
}

// GapsOf lists the gaps of a topic, in the order of partition and offset.
func GapsOf(skipped map[int32]request.SkippedOffsets) (gaps Gaps) {
	for _, partition := range slices.Sorted(maps.Keys(skipped)) {
		s := skipped[partition]
		if s.Earlier > 0 {
			gaps = append(gaps, Gap{Partition: partition, First: s.EarlierFrom, Last: s.EarlierEnd - 1, Offsets: s.Earlier})
		}
		for _, r := range s.Ranges {
			gaps = append(gaps, Gap{Partition: partition, First: r.From, Last: r.To - 1, Offsets: int64(r.To - r.From)})
		}
	}
	return gaps
}

// Gaps are the gaps of one topic.
type Gaps []Gap

// GapsInLog returns an archive's gaps that its log start has not passed.
func (t TopicStatus) GapsInLog() Gaps {
	return slices.DeleteFunc(slices.Clone(t.Gaps), func(g Gap) bool {
		return !t.OwnRetention || g.Last < t.Partitions[g.Partition].LogStart
	})
}

// String names each gap.
func (gs Gaps) String() string {
	texts := make([]string, len(gs))
	for i, g := range gs {
		texts[i] = fmt.Sprintf("%d to %d of partition %d", g.First, g.Last, g.Partition)
		if g.Offsets <= int64(g.Last-g.First) {
			texts[i] = fmt.Sprintf("%s (%d of them)", texts[i], g.Offsets)
		}
	}
	return strings.Join(texts, ", ")
}
