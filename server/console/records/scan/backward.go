package scan

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/consume"
	"strandline/broker/storage/recordbatch"
)

const (
	// fetchesPerWindow is how many Fetch requests a backward window should take, so that a scan of small objects still
	// ends near its time.
	fetchesPerWindow = 16
	// idleFetchesMax ends the filling of windows while the store delivers nothing.
	idleFetchesMax = 4
)

// window is one partition's answer in a backward scan. It is of use only once it reaches the reader's position.
type window struct {
	reader      *partitionReader
	answer      *kmsg.FetchResponseTopicPartition
	first, next int64 // the offsets of its batches
	largest     int   // bytes of its largest batch
}

// add appends the whole batches of a later answer, and reports whether there were any.
func (w *window) add(batches []byte) (grew bool) {
	for {
		b, rest, err := recordbatch.First(batches)
		if err != nil {
			return grew
		}
		if len(w.answer.RecordBatches) == 0 {
			w.first = int64(b.BaseOffset())
		}
		w.answer.RecordBatches = append(w.answer.RecordBatches, b...)
		w.next, w.largest = int64(b.NextOffset()), max(w.largest, len(b))
		batches, grew = rest, true
	}
}

// bytesToAsk estimates what the window lacks. It returns 0 if it is complete, or would grow too large: then the
// scan is better off with a smaller window.
func (w *window) bytesToAsk() int32 {
	held := len(w.answer.RecordBatches)
	missing := float64(w.reader.at-w.next) * float64(held) / float64(w.next-w.first)
	room := 2*int(w.reader.bytes) - held
	if missing <= 0 || missing > float64(room) {
		return 0
	}
	return int32(min(int(missing)+w.largest, room))
}

// fillWindows fetches on where answers end before their readers' positions. A broker's answer ends with a segment or an
// object. Without this, the scan would drop such an answer, and read the same objects again and again on its way back.
// After a failure it leaves the windows short, and the scan's next Fetch reports it.
func (t *Topic) fillWindows(
	ctx context.Context, answers []kmsg.FetchResponseTopicPartition, readers map[int32]*partitionReader,
) {
	var short []*window
	for i := range answers {
		a := &answers[i]
		if w := shortWindow(readers[a.Partition], a); w != nil {
			short = append(short, w)
		}
	}
	for idle := 0; idle < idleFetchesMax; {
		short = slices.DeleteFunc(short, func(w *window) bool { return w.bytesToAsk() == 0 })
		if len(short) == 0 {
			return
		}
		var parts []consume.FetchPartition
		for _, w := range short {
			parts = append(
				parts,
				consume.FetchPartition{Partition: w.reader.Partition, Offset: w.next, BytesMax: w.bytesToAsk()},
			)
		}
		more, err := t.fetch(ctx, parts)
		if err != nil {
			return
		}
		idle++
		for _, a := range more {
			i := slices.IndexFunc(short, func(w *window) bool { return w.reader.Partition == a.Partition })
			if i >= 0 && a.ErrorCode == 0 && short[i].add(a.RecordBatches) {
				short[i].answer.AbortedTransactions = append(short[i].answer.AbortedTransactions, a.AbortedTransactions...)
				short[i].reader.fetches++
				idle = 0
			}
		}
	}
}

// shortWindow returns nil unless the answer has batches, and they end before the reader's position.
func shortWindow(r *partitionReader, answer *kmsg.FetchResponseTopicPartition) *window {
	if r == nil || answer.ErrorCode != 0 {
		return nil
	}
	r.fetches = 1
	batches, err := batchesOf(answer)
	if err != nil || len(batches) == 0 || batches[len(batches)-1].next >= r.at {
		return nil
	}
	// The copy drops a last batch that is cut off, and does not write into the response's buffer.
	w, fetched := &window{reader: r, answer: answer}, answer.RecordBatches
	answer.RecordBatches = nil
	w.add(fetched)
	return w
}

// adjustBackwardFetchWindow sets how many offsets before r.at the next Fetch of a backward scan starts, and reports
// whether batches extend to r.at. Kafka only reads forwards, so batches that end earlier cannot be used yet. The
// distance then shrinks; a distance of one offset always succeeds.
func (r *partitionReader) adjustBackwardFetchWindow(batches []batch, bytes int) bool {
	first, next := batches[0].first, batches[len(batches)-1].next
	growth := min(float64(r.bytes)/float64(bytes), fetchesPerWindow/float64(r.fetches))
	fitting := max(1, int64(0.9*float64(next-first)*growth))
	switch {
	case next < r.at:
		r.window = min(fitting, r.at-next)
		return false
	case first >= r.at: // the fetched offset range holds no batch
		r.window = min(r.window, r.at/4+1) * 4
	default:
		r.window = fitting
	}
	return true
}
