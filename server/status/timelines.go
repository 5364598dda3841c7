package status

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
	"strandline/server/status/timeline"
)

// The budget of one request on one broker. The time stays well below answerTimeout.
const (
	timelineEntries = 1 << 16
	timelineTimeout = 500 * time.Millisecond

	// Scans only make dates exact, so they leave most of the time to the other reads. A list of all topics scans less,
	// and nothing in the object store.
	scanTimeout      = 200 * time.Millisecond
	scanBytesOfTopic = 64 << 20
	scanBytesOfList  = 8 << 20
	scanStepBytes    = 1 << 20
)

// timelines holds a timeline for each partition that this broker leads, once it was asked about. Its zero value is
// ready.
type timelines struct {
	prepare sync.Once
	// turn is full while a request uses all. Unlike a mutex, it lets the others give up if that one's disk hangs.
	turn chan struct{}
	all  map[tenure]*timeline.Timeline
	log  ratelimit.Log
}

// tenure is a partition in one leader epoch.
type tenure struct {
	partition cluster.TopicPartition
	epoch     cluster.LeaderEpoch
}

// timelineVisitor handles one partition. An error leaves that partition out of the answer.
type timelineVisitor func(*timeline.Timeline, timeline.Source, *timeline.Budget) error

// visitTimelines visits the partitions that this broker leads of a topic, or of all topics if the id is zero. It
// reports whether another call would get further.
func (r *Reporter) visitTimelines(ctx context.Context, topic cluster.TopicID, visit timelineVisitor) (unfinished bool) {
	ctx, cancel := context.WithTimeout(ctx, timelineTimeout)
	defer cancel()
	ts := &r.timelines
	ts.prepare.Do(func() {
		ts.turn = make(chan struct{}, 1)
		ts.all = map[tenure]*timeline.Timeline{}
	})
	select {
	case ts.turn <- struct{}{}:
		defer func() { <-ts.turn }()
	case <-ctx.Done():
		return true
	}
	budget := &timeline.Budget{Entries: timelineEntries, Late: func() bool { return ctx.Err() != nil }}
	scanning, stopScans := context.WithTimeout(ctx, scanTimeout)
	defer stopScans()
	scans := scanner{bytesLeft: scanBytesOfTopic, readsStore: true}
	if topic.IsZero() {
		scans = scanner{bytesLeft: scanBytesOfList}
	}
	led := map[tenure]bool{}
	for p := range r.Replicas.All() {
		log := p.LogState()
		if !log.Leading {
			continue
		}
		key := tenure{p.TopicPartition(), log.LeaderEpoch}
		led[key] = true
		if !topic.IsZero() && key.partition.Topic != topic {
			continue
		}
		if ts.all[key] == nil {
			ts.all[key] = new(timeline.Timeline)
		}
		src := timeline.Source{Status: p.Status(), Log: p, Catalog: r.Meta.Catalog(), Now: r.Now()}
		src.Scan = func(from cluster.Offset) []byte {
			batches, err := scans.read(scanning, p, from)
			if err != nil && scanning.Err() == nil {
				r.logTimelineError(src.Status.Topic, key.partition, err)
			}
			return batches
		}
		switch err := visit(ts.all[key], src, budget); {
		case errors.Is(err, timeline.ErrUnfinished), errors.Is(err, partition.ErrOffsetOutOfRange):
			unfinished = true // an offset is out of range if retention has just removed its segment
		case err != nil:
			r.logTimelineError(src.Status.Topic, key.partition, err)
		}
	}
	maps.DeleteFunc(ts.all, func(key tenure, _ *timeline.Timeline) bool { return !led[key] })
	return unfinished
}

// logTimelineError logs one line a minute, because an open page of the console repeats its request.
func (r *Reporter) logTimelineError(topic string, tp cluster.TopicPartition, err error) {
	if errors.Is(err, partition.ErrNotLeader) || errors.Is(err, partition.ErrClosed) ||
		errors.Is(err, partition.ErrOffsetOutOfRange) {
		return // the partition has changed during the request
	}
	if suppressed, ok := r.timelines.log.AllowWithCount("", time.Minute); ok {
		r.Logger.Warn("cannot read the dates of a partition's records",
			"topic", topic, "partition", tp.Partition, "err", err, "suppressed", suppressed)
	}
}

// scanner reads batches for timeline.Source.Scan, within the budget of one request.
type scanner struct {
	bytesLeft  int
	readsStore bool
}

// read returns no batch once the budget is spent.
func (s *scanner) read(ctx context.Context, p *partition.Partition, from cluster.Offset) ([]byte, error) {
	if s.bytesLeft <= 0 || ctx.Err() != nil {
		return nil, nil
	}
	req := partition.ReadRequest{
		Offset:             from,
		MaxBytes:           scanStepBytes,
		MinOneBatch:        true,
		Replica:            cluster.NoBroker,
		CurrentLeaderEpoch: cluster.NoLeaderEpoch,
		LastFetchedEpoch:   cluster.NoLeaderEpoch,
		Verify:             true,
	}
	result, err := p.Read(req)
	if err == nil && result.Remote && s.readsStore {
		result, err = p.ReadRemote(ctx, req) // a download that outlasts ctx continues, so the next request finds it
	}
	if err != nil {
		return nil, err
	}
	s.bytesLeft -= result.Bytes
	return result.CopyAndRelease()
}
