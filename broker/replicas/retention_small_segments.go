package replicas

import (
	"context"
	"slices"
	"time"

	"strandline/broker/storage/cleaner"
	"strandline/internal/due"
)

// smallSegmentsPerStep is how many segments are checked in the object store before they are removed together.
const smallSegmentsPerStep = 256

// runSmallSegments applies the limit on small segments (cleaner R8), until ctx ends. It has a
// goroutine of its own, because each removal costs a request to the store. A backlog of years takes hours, and the
// limits of age and size must not wait for it.
func (re *Retention) runSmallSegments(ctx context.Context) {
	queue := re.hosted.queue()
	re.atEachInterval(ctx, func() {
		re.hosted.visit(ctx, queue, re.now(), func(r *replica) time.Time { return re.removeSmallSegments(ctx, r) })
	})
}

// removeSmallSegments applies the limit to one replica, and returns when it is due again.
func (re *Retention) removeSmallSegments(ctx context.Context, r *replica) time.Time {
	if !r.p.Settings().BuiltinLocalRetention {
		return due.Never
	}
	if r.p.CheckWritable() != nil || re.guard.KeepsLocalSegments() != nil {
		return re.now()
	}
	for step := range slices.Chunk(re.removalsFor(r, cleaner.ReasonSmallSegments), smallSegmentsPerStep) {
		below := step[len(step)-1].Segment.Next
		re.recheckBelow(ctx, r, below)
		// The check takes time, in which the topic may have got a local retention or lost its tier.
		if ctx.Err() != nil || !r.p.Settings().BuiltinLocalRetention {
			return re.now()
		}
		err := re.removeBelow(ctx, r, below, cleaner.ReasonSmallSegments)
		re.reportFailure(ctx, r, err)
		if err != nil || r.p.LocalLogStartOffset() < below { // an object may be bad, or not confirmed yet
			return re.now()
		}
	}
	return due.Never
}
