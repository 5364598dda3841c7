package consume

import (
	"bytes"
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	ops "strandline/admin/consume"
)

const (
	// jobBytes is how many stored bytes make a job worth handing to another goroutine.
	jobBytes = 64 << 10
	// jobsAheadPerWorker limits the jobs whose results wait for their turn. Each holds less than resultBytesMax.
	jobsAheadPerWorker = 4
	resultBytesMax     = 1 << 20
	// The workers share expandedBytesShared for decompressed batches, and each gets at least expandedBytesMin. A batch
	// that needs more than a share is opened only in its job's turn, and so one at a time.
	expandedBytesShared, expandedBytesMin = 64 << 20, 4 << 20
)

// scanner decompresses, searches, decodes and formats the records of a poll on all cores, and gives the same results
// in the same order as one loop over the records would.
//
// Workers settle only the records that have no side effect. They hand back a record that may cause a warning, an error
// or a change in what the search knows. The goroutine that polls then handles it in its place among the results.
type scanner struct {
	*consumeFlags
	prints    bool           // the results need their text
	unpackers []ops.Unpacker // one for each worker
	// known is what f.searcher has learned from the results so far.
	known atomic.Pointer[searchState]
}

// scanned says that a partition is read up to and including an offset.
type scanned struct {
	recordPosition
	leaderEpoch int32
	selected    bool   // the offset has a record that the times and --search select
	text        []byte // how that record is printed; valid during the call that gets it
}

// scanJob is some parcels in a row.
type scanJob struct {
	parcels []*kgo.Record
	results chan *scanResults // closed after the last
	turn    chan struct{}     // closed once all earlier results are taken
}

// scanResults is a part of a job's results.
type scanResults struct {
	steps []scanStep
	text  bytes.Buffer
	bytes int // of steps
}

var scanResultsPool = sync.Pool{New: func() any { return new(scanResults) }}

// scanStep is a result, a record that is handed back, or the error of a batch.
type scanStep struct {
	scanned
	textBytes  int // of scanResults.text
	handedBack *kgo.Record
	err        error
}

func (f *consumeFlags) newScanner(prints bool) *scanner {
	s := &scanner{consumeFlags: f, prints: prints}
	s.known.Store(f.searcher.state())
	cores := runtime.GOMAXPROCS(0)
	for range cores {
		s.unpackers = append(s.unpackers, ops.Unpacker{BytesMax: max(expandedBytesShared/cores, expandedBytesMin)})
	}
	return s
}

// scan passes the results of a poll to take, until take or a record fails. endOf returns the offset from which a
// partition's records are passed over. scan also returns how long it has waited for the workers.
func (s *scanner) scan(
	ctx context.Context, fetches kgo.Fetches, endOf func(partition int32) int64, take func(scanned) error,
) (waited time.Duration, _ error) {
	jobs := splitIntoJobs(fetches)
	defer s.startWorkers(ctx, jobs, endOf)()
	for job := range jobs.inTurn {
		for {
			began := time.Now()
			results, more := <-job.results
			waited += time.Since(began)
			if !more {
				break
			}
			if err := s.takeResults(ctx, results, take); err != nil {
				return waited, err
			}
		}
	}
	return waited, nil
}

// scanJobs is the queue of a poll's jobs.
type scanJobs struct {
	all     []*scanJob
	claimed atomic.Int64
	ahead   chan struct{} // has an element for each claimed job whose results are not all taken
	stopped chan struct{} // closed when no more results are wanted
}

func splitIntoJobs(fetches kgo.Fetches) *scanJobs {
	jobs := &scanJobs{stopped: make(chan struct{})}
	size := jobBytes // so that the first parcel begins a job
	for r := range fetches.RecordsAll() {
		if size >= jobBytes {
			jobs.all = append(jobs.all, &scanJob{results: make(chan *scanResults, 1), turn: make(chan struct{})})
			size = 0
		}
		last := jobs.all[len(jobs.all)-1]
		last.parcels = append(last.parcels, r)
		size += len(r.Value)
	}
	return jobs
}

// inTurn yields the jobs to the goroutine that takes their results.
func (j *scanJobs) inTurn(yield func(*scanJob) bool) {
	for _, job := range j.all {
		close(job.turn)
		if !yield(job) {
			return
		}
		<-j.ahead
	}
}

// claim yields jobs to a worker.
func (j *scanJobs) claim(yield func(*scanJob) bool) {
	for {
		select {
		case j.ahead <- struct{}{}:
		case <-j.stopped:
			return
		}
		if i := int(j.claimed.Add(1)) - 1; i >= len(j.all) || !yield(j.all[i]) {
			return
		}
	}
}

// startWorkers returns the function that stops the workers and waits for them. A signal does not stop them, so that the
// command still prints and commits the poll that it has begun.
func (s *scanner) startWorkers(ctx context.Context, jobs *scanJobs, endOf func(int32) int64) (stop func()) {
	ctx, cancel := context.WithCancel(ctx) // for requests to the registry
	jobs.ahead = make(chan struct{}, jobsAheadPerWorker*len(s.unpackers))
	var running sync.WaitGroup
	for i := range min(len(s.unpackers), len(jobs.all)) {
		running.Go(func() {
			w := scanWorker{scanner: s, unpacker: &s.unpackers[i], searcher: s.searcher.copy(), stopped: jobs.stopped}
			for job := range jobs.claim {
				if !w.do(ctx, job, endOf) {
					return
				}
			}
		})
	}
	return func() {
		close(jobs.stopped)
		cancel()
		running.Wait()
	}
}

func (s *scanner) takeResults(ctx context.Context, results *scanResults, take func(scanned) error) error {
	for _, step := range results.steps {
		step.text = results.text.Next(step.textBytes)
		if step.handedBack != nil {
			step.scanned, step.err = s.settle(ctx, step.handedBack)
		}
		if step.err == nil {
			step.err = take(step.scanned)
		}
		if step.err != nil {
			return step.err
		}
	}
	clear(results.steps)
	results.steps, results.bytes = results.steps[:0], 0
	results.text.Reset()
	// The pool must not keep a buffer that one large record has grown.
	if results.text.Cap() <= 4*resultBytesMax {
		scanResultsPool.Put(results)
	}
	return nil
}

// settle handles a record that a worker has handed back.
func (s *scanner) settle(ctx context.Context, r *kgo.Record) (result scanned, err error) {
	result = scannedUpTo(r)
	result.selected, err = s.matches(ctx, r)
	s.known.Store(s.searcher.state())
	if err != nil || !result.selected || !s.prints {
		return result, err
	}
	shown, err := s.decodeForDisplay(ctx, r)
	if err != nil {
		return result, err
	}
	var text bytes.Buffer
	err = s.printRecord(&text, shown)
	result.text = text.Bytes()
	return result, err
}

func scannedUpTo(r *kgo.Record) scanned {
	return scanned{
		recordPosition: recordPosition{r.Partition, r.Offset, r.Timestamp.UnixMilli()},
		leaderEpoch:    r.LeaderEpoch,
	}
}
