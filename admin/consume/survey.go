package consume

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/chans"
)

// The bounds of what Survey.Read asks for in one Fetch, and of one partition.
const (
	surveyBytesMin, surveyBytesMax = 64 << 10, 16 << 20
	surveyPartitionBytesMax        = 1 << 20
)

// requestWaitMax is the longest wait for an answer that the client library accepts.
const requestWaitMax = 15 * time.Minute

// Survey goes through ranges of a topic for as long as that takes. It follows changes of leaders, and gives up only
// after --timeout without progress. The ranges of a partition must be in rising order.
type Survey struct {
	Flags *client.Flags
	Topic string
	// Progress, if set, learns how many of a call's offsets are done, and how many bytes of records that has taken.
	Progress func(done, total, bytes int64)
}

// surveyStep sends one request for ranges of different partitions with the same leader.
type surveyStep func(context.Context, *client.Connection, kadm.TopicDetail, []Range) (stepResult, error)

type stepResult struct {
	rest       []Range // what is left of the step's ranges
	dropped    []int32 // partitions whose other ranges are not needed
	bytes      int
	progressed bool
}

// run repeats step until no range is left.
func (s Survey) run(ctx context.Context, ranges []Range, step surveyStep) error {
	ctx, conn, err := s.Flags.Connect(ctx, kgo.RequestTimeoutOverhead(min(s.Flags.Timeout+time.Second, requestWaitMax)))
	if err != nil {
		return err
	}
	defer conn.Shutdown()
	defer context.AfterFunc(ctx, func() { conn.Abort(nil) })() // kgo ignores ctx during its handshake
	var cause atomic.Value
	cause.Store(slowSurveyCause)
	watchdog := &client.Watchdog{
		Flags:   s.Flags,
		What:    "the timestamps of topic " + s.Topic,
		Waiting: func() bool { return true },
		Cause:   func() string { return cause.Load().(string) },
	}
	go watchdog.Run(conn.Life, conn.Abort)
	pending := slices.DeleteFunc(slices.Clone(ranges), func(r Range) bool { return r.From >= r.End })
	total, bytes := offsetsIn(pending), int64(0)
	for len(pending) > 0 {
		t, err := FindTopic(ctx, conn, s.Topic)
		for err == nil && len(pending) > 0 {
			var result stepResult
			if pending, result, err = takeStep(ctx, conn, t, pending, step); result.progressed {
				watchdog.Progressed.Store(true)
				cause.Store(slowSurveyCause)
			}
			bytes += int64(result.bytes)
			if s.Progress != nil {
				s.Progress(total-offsetsIn(pending), total, bytes)
			}
		}
		if err == nil {
			break
		}
		mayPass := s.Flags.IsFailoverError(err) || client.ConnectionLost(err)
		cause.Store(client.ExplainError(client.FirstBrokerError(err)))
		if !mayPass || !chans.Sleep(ctx, client.RetryPause) {
			return cmp.Or(conn.Failure(), err)
		}
	}
	return nil
}

const slowSurveyCause = "the link, the broker or its object store is slow"

// takeStep gives step the first range of each partition of one leader, and returns the ranges that are then left.
func takeStep(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, pending []Range, step surveyStep,
) (left []Range, _ stepResult, _ error) {
	leader := t.Partitions[pending[0].Partition].Leader
	if leader < 0 {
		return pending, stepResult{}, kerr.LeaderNotAvailable
	}
	var some []Range
	taken := map[int32]bool{}
	for _, r := range pending {
		if taken[r.Partition] || t.Partitions[r.Partition].Leader != leader || len(some) == report.OtherTimesRangesMax {
			left = append(left, r)
			continue
		}
		some, taken[r.Partition] = append(some, r), true
	}
	result, err := step(ctx, conn, t, some)
	left = slices.DeleteFunc(left, func(r Range) bool { return slices.Contains(result.dropped, r.Partition) })
	return append(result.rest, left...), result, err
}

func offsetsIn(ranges []Range) (n int64) {
	for _, r := range ranges {
		n += r.End - r.From
	}
	return n
}

// Read visits the batches that overlap the ranges, whether committed or not. It has one Fetch under way at a time, and
// sizes each to the link, so that an answer takes only a small part of --timeout.
func (s Survey) Read(ctx context.Context, ranges []Range, visit BatchVisitor) error {
	budget := surveyBytesMin
	return s.run(ctx, ranges,
		func(ctx context.Context, conn *client.Connection, t kadm.TopicDetail, some []Range) (stepResult, error) {
			began := time.Now()
			result, err := readStep(ctx, conn, t, some, budget, visit)
			// The next Fetch asks for half as much as has arrived, or for twice as much if that came quickly.
			budget = result.bytes / 2
			if time.Since(began) < s.Flags.WaitNoticeDelay()/4 {
				budget = result.bytes * 2
			}
			budget = min(max(budget, surveyBytesMin), surveyBytesMax)
			return result, err
		})
}

// readStep fetches about budget bytes from the first of the ranges.
func readStep(
	ctx context.Context, conn *client.Connection, t kadm.TopicDetail, ranges []Range, budget int, visit BatchVisitor,
) (result stepResult, _ error) {
	result.rest = ranges
	if deniesRead(t) {
		return result, kerr.TopicAuthorizationFailed
	}
	asked := min(len(ranges), max(budget/batchFetchBytes, 1))
	var parts []FetchPartition
	for _, r := range ranges[:asked] {
		parts = append(parts, FetchPartition{r.Partition, r.From, int32(min(budget/asked, surveyPartitionBytesMax)), r.End})
	}
	answers, failed := Fetch(ctx, conn, t, client.ReadUncommitted, parts)
	for _, answer := range answers {
		i := slices.IndexFunc(result.rest, func(r Range) bool { return r.Partition == answer.Partition })
		if i < 0 {
			continue
		}
		from := result.rest[i].From
		more, err := result.rest[i].advance(&answer, func(partition int32, b recordbatch.Batch) bool {
			wanted := visit(partition, b)
			if !wanted {
				result.dropped = append(result.dropped, partition)
			}
			return wanted
		})
		result.bytes += len(answer.RecordBatches)
		result.progressed = result.progressed || result.rest[i].From > from
		failed = cmp.Or(failed, err)
		if !more && err == nil {
			result.rest, result.progressed = slices.Delete(result.rest, i, i+1), true
		}
	}
	return result, failed
}
