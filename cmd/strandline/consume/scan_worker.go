package consume

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	ops "strandline/admin/consume"
)

// stepBytes is about the memory of a scanStep, and recordBytes that of a record without its data.
const stepBytes, recordBytes = 100, 200

// scanWorker does some jobs of one poll. It changes nothing that other goroutines see, apart from the jobs.
type scanWorker struct {
	scanner  *scanner
	unpacker *ops.Unpacker
	searcher *searcher // its own copy; nil without --search
	stopped  <-chan struct{}

	assumed *searchState
	job     *scanJob
	results *scanResults // not sent yet
}

// do sends the results of a job. It returns false if no more are wanted.
func (w *scanWorker) do(ctx context.Context, job *scanJob, endOf func(int32) int64) bool {
	defer close(job.results)
	w.job, w.results = job, scanResultsPool.Get().(*scanResults)
	for _, parcel := range job.parcels {
		if !w.open(ctx, parcel, endOf(parcel.Partition)) {
			return false
		}
	}
	return w.send()
}

// open adds the results of a parcel. It returns false if the scan ends there.
func (w *scanWorker) open(ctx context.Context, parcel *kgo.Record, end int64) bool {
	w.assume()
	// passed is the last record that was passed over without a step, or has the offset -1. It gets a step before the next
	// result, so that a group commits up to there if that result fails.
	passed := scannedUpTo(parcel)
	passed.offset = -1
	addPassed := func() bool { return passed.offset < 0 || w.add(scanStep{scanned: passed}) }
	for r, err := range w.unpacker.Records(parcel, end, w.awaitTurn) {
		if err != nil {
			err = fmt.Errorf("the batch that ends at offset %d: %w", parcel.Offset, err)
			err = readError(parcel.Topic, kgo.FetchError{Partition: parcel.Partition, Err: err})
			_ = addPassed() && w.add(scanStep{err: err}) && w.send()
			return false
		}
		selected, sure := false, true
		if w.scanner.times.Has(r.Timestamp) {
			selected, sure = w.matches(ctx, r)
		}
		if sure && !selected {
			passed.offset = r.Offset
			continue
		}
		if !addPassed() || !w.add(w.stepFor(ctx, r, sure)) {
			return false
		}
		passed.offset = -1
	}
	return w.add(scanStep{scanned: scannedUpTo(parcel)})
}

// assume gives the worker's search what the scanner's own search has learned by now.
func (w *scanWorker) assume() {
	if w.searcher != nil {
		w.assumed = w.scanner.known.Load()
		w.searcher.Assume(w.assumed.knowledge)
		w.searcher.noRegistry = w.assumed.noRegistry
	}
}

// matches runs the worker's search. sure is false if the record has taught that search anything, or if its schema is
// unavailable. The scanner's own search must then see the record.
func (w *scanWorker) matches(ctx context.Context, r *kgo.Record) (found, sure bool) {
	s := w.searcher
	if s == nil {
		return true, true
	}
	found = s.matchesRecord(ctx, r)
	sure = s.unavailable == nil && (s.noRegistry == nil) == (w.assumed.noRegistry == nil) &&
		s.KnowsOnly(w.assumed.knowledge)
	if !sure {
		w.assume() // forget what this record has taught, because the scanner has not seen it yet
	}
	return found, sure
}

// stepFor returns the result for a record that is surely selected, or else hands the record back.
func (w *scanWorker) stepFor(ctx context.Context, r *kgo.Record, sure bool) scanStep {
	step := scanStep{scanned: scannedUpTo(r)}
	step.selected = true
	if sure && w.scanner.prints {
		step.textBytes, sure = w.print(ctx, r)
	}
	if sure {
		return step
	}
	kept := *r // the unpacker reuses the record and its bytes
	kept.Key, kept.Value, kept.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	w.results.bytes += recordBytes + len(r.Key) + len(r.Value)
	for i, h := range r.Headers {
		kept.Headers[i].Value = bytes.Clone(h.Value)
		w.results.bytes += stepBytes + len(h.Value)
	}
	return scanStep{handedBack: &kept}
}

// print adds a record's text to the results, unless that must happen in order.
func (w *scanWorker) print(ctx context.Context, r *kgo.Record) (textBytes int, ok bool) {
	if w.scanner.numbersRecords {
		return 0, false
	}
	shown, problems := w.scanner.decoder.decode(ctx, r)
	before := w.results.text.Len()
	if len(problems) > 0 || w.scanner.printRecord(&w.results.text, shown) != nil {
		w.results.text.Truncate(before)
		return 0, false
	}
	return w.results.text.Len() - before, true
}

// add appends a step. Results that have grown large wait for the job's turn. It returns false if no more are wanted.
func (w *scanWorker) add(step scanStep) bool {
	w.results.steps = append(w.results.steps, step)
	w.results.bytes += stepBytes
	if w.results.bytes+w.results.text.Len() < resultBytesMax {
		return true
	}
	if !w.awaitTurn() || !w.send() {
		return false
	}
	w.results = scanResultsPool.Get().(*scanResults)
	return true
}

func (w *scanWorker) awaitTurn() bool {
	select {
	case <-w.job.turn:
		return true
	case <-w.stopped:
		return false
	}
}

func (w *scanWorker) send() bool {
	select {
	case w.job.results <- w.results:
		return true
	case <-w.stopped:
		return false
	}
}
