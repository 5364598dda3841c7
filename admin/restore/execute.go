package restore

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/broker/storage/recordbatch"
	"strandline/metadata/request"
	"strandline/tiering/history"
	"strandline/tiering/segmentobject"
)

const (
	// concurrentPartitionsMax bounds the partitions that are copied at a time. Each takes about 10 MiB (U4).
	concurrentPartitionsMax = 8
	// produceTimeout is short, so that a write soon turns from a silent leader to its successor.
	produceTimeout = 5 * time.Second
)

// Result counts the records that were written, and those that were skipped as accepted losses.
type Result struct {
	Records int64 `json:"records"`
	Skipped int64 `json:"skipped"`
}

// run is one execution of a plan.
type run struct {
	*Source
	plan     *Plan
	target   *Target
	progress func(records, bytes int64)
	producer producer
	// prepare runs before the first write (U3), and sets began if it succeeds.
	prepare          func() error
	began            bool
	records, skipped atomic.Int64
	hugeBatch        sync.Mutex // see batcher
}

// Execute carries out a plan. Several goroutines call progress with the records written and the bytes read since.
func (s *Source) Execute(ctx context.Context, p *Plan, t *Target, progress func(records, bytes int64)) (Result, error) {
	connected, conn, err := s.client.Connect(ctx, kgo.ProduceRequestTimeout(produceTimeout))
	if err != nil {
		return Result{}, err
	}
	defer conn.Shutdown()
	r := &run{
		Source:   s,
		plan:     p,
		target:   t,
		progress: progress,
		producer: producer{conn: conn, topic: p.Target, topicID: t.id, timeout: p.request.WriteTimeout},
	}
	work, working := errgroup.WithContext(connected)
	work.SetLimit(concurrentPartitionsMax)
	r.prepare = sync.OnceValue(func() error { return r.prepareTarget(working) })
	for _, part := range p.Partitions {
		work.Go(func() error {
			if err := r.copyPartition(working, part.Partition); err != nil {
				return fmt.Errorf("partition %d: %w", part.Partition, err)
			}
			return nil
		})
	}
	err = work.Wait()
	result := Result{r.records.Load(), r.skipped.Load()}
	switch {
	case err != nil && ctx.Err() != nil:
		return result, r.failure("interrupted")
	case err != nil:
		return result, r.failure(err.Error())
	case result.Records == 0:
		return result, fmt.Errorf("%w: these offsets hold no committed record for the target", ErrNothingToRestore)
	}
	return result, nil
}

// failure adds the state of the target to the cause of a failure.
func (r *run) failure(cause string) error {
	state := "no record was written"
	if r.began {
		state = fmt.Sprintf("topic %s is incomplete, with %s acknowledged; repeat the restore with a new name for --to, "+
			"or delete the topic first if its records may be lost", r.plan.Target, output.Pluralize(r.records.Load(), "record"))
	}
	return &client.ExplainedError{Err: fmt.Errorf("%s\n%s", cause, state)}
}

func (r *run) prepareTarget(ctx context.Context) error {
	err := r.producer.retry(ctx, r.producer.initID)
	if err == nil && !r.target.Exists {
		r.producer.topicID, err = r.sendCreation(ctx, (*kadm.Client).CreateTopics, r.plan, r.target)
	}
	r.began = err == nil
	return err
}

func (r *run) copyPartition(ctx context.Context, partition int32) error {
	settings := settingsOf(r.target.configs)
	at := &position{partition: partition}
	b := &batcher{
		bytesMax:     min(batchBytesMax, int(settings.MaxMessageBytes)/2), // compression can add bytes
		keysRequired: settings.CleanupPolicy.Compact(),
		acceptLoss:   r.plan.request.AcceptLoss,
		hugeBatch:    &r.hugeBatch,
		send:         func(batch recordbatch.Batch) error { return r.write(ctx, at, batch) },
	}
	for wanted, segment := range r.plan.topic.Partitions[partition].Objects {
		if err := r.copyObject(ctx, b, segment, wanted); err != nil {
			return err
		}
	}
	r.skipped.Add(b.skipped)
	return b.flush()
}

// copyObject passes an object's committed batches to b. Only decided records are uploaded (I6), so an object lists its
// aborted transactions even if their markers come later.
func (r *run) copyObject(
	ctx context.Context, b *batcher, s request.RestoredSegment, wanted history.OffsetRange,
) error {
	index, err := segmentobject.ReadIndex(ctx, r.manifests.Store, s.Key, s.Object)
	if err != nil {
		return err
	}
	unread := s.Object.SegmentBytes
	for batch, err := range index.Batches(ctx, r.manifests.Store) {
		if err != nil {
			return err
		}
		if batch.BaseOffset() >= wanted.To {
			r.progress(0, unread)
			break
		}
		unread -= int64(batch.Bytes())
		r.progress(0, int64(batch.Bytes()))
		if batch.NextOffset() <= wanted.From || batch.RecordCount() == 0 || batch.IsControl() || index.IsAborted(batch) {
			continue
		}
		if err := b.add(batch, wanted); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) write(ctx context.Context, at *position, batch recordbatch.Batch) error {
	if err := r.prepare(); err != nil {
		return err
	}
	if err := r.producer.write(ctx, at, batch); err != nil {
		return err
	}
	r.records.Add(int64(batch.RecordCount()))
	r.progress(int64(batch.RecordCount()), 0)
	return nil
}
