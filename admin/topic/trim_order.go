package topic

import (
	"context"
	"fmt"

	"strandline/admin/client"
	"strandline/admin/consume"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
)

// No request finds a log's oldest timestamp, so a sample looks for it. It has orderWindows parts of each log, which
// include both ends. A part ends after orderWindowOffsets or orderWindowBytes.
const (
	orderWindows       = 8
	orderWindowOffsets = 500
	orderWindowBytes   = 128 << 10
)

// firstIsNewNote is for a log in which the sample has found nothing older.
const firstIsNewNote = "the first record is not that old, and it keeps all that follow, whatever their timestamps"

// explainEmptyCuts gives a note to each partition in which a trim by time deletes none of its records. Otherwise
// history that was loaded behind newer records would seem to be gone.
func explainEmptyCuts(ctx context.Context, conn *client.Connection, name string, cuts []PartitionTrim, beforeMs int64) {
	search := newOlderSearch(cuts, beforeMs)
	if len(search.open) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, conn.Flags.Timeout/8)
	defer cancel()
	t, err := consume.FindTopic(ctx, conn, name)
	for window := 0; err == nil && window < orderWindows; window++ { // after a failure, firstIsNewNote is still true
		err = consume.ReadBatches(ctx, conn, t, search.startWindow(window), search.visit)
	}
}

// olderSearch finds records that are older than a trim's time, and notes the first in the cut of its partition.
type olderSearch struct {
	beforeMs int64
	open     map[int32]*PartitionTrim // the empty cuts in which none was found so far
	bytes    map[int32]int            // read of the current window
	decoder  recordbatch.Decoder
}

func newOlderSearch(cuts []PartitionTrim, beforeMs int64) *olderSearch {
	s := &olderSearch{beforeMs: beforeMs, open: map[int32]*PartitionTrim{}}
	for i, c := range cuts {
		if c.Offsets() == 0 && c.New < c.End {
			cuts[i].Note = firstIsNewNote
			s.open[c.Partition] = &cuts[i]
		}
	}
	return s
}

// startWindow returns one part of each open log. The parts of a short log adjoin, and the later ones are left out.
func (s *olderSearch) startWindow(window int) (ranges []consume.Range) {
	s.bytes = map[int32]int{}
	for p, c := range s.open {
		spread := (c.End - c.New - orderWindowOffsets) * int64(window) / (orderWindows - 1)
		from := c.New + max(spread, int64(window)*orderWindowOffsets)
		if from < c.End {
			ranges = append(ranges, consume.Range{Partition: p, From: from, End: min(from+orderWindowOffsets, c.End)})
		}
	}
	return ranges
}

func (s *olderSearch) visit(partition int32, b recordbatch.Batch) (more bool) {
	s.bytes[partition] += b.Bytes()
	more = s.bytes[partition] < orderWindowBytes
	if b.IsControl() || b.LogAppendTime() {
		return more
	}
	cut := s.open[partition]
	for r, err := range s.decoder.Views(b) {
		if err != nil {
			break
		}
		if int64(r.Offset) >= cut.New && retention.TellsAge(r.Timestamp) && r.Timestamp < s.beforeMs {
			cut.Note = fmt.Sprintf("timestamps are out of order: older records, such as offset %d, stay behind a newer one; "+
				"to delete both, give --before an offset", r.Offset)
			delete(s.open, partition)
			return false
		}
	}
	return more
}
