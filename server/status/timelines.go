package status

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/server/status/timeline"
)

// The budget of one request on one broker. The time stays well below answerTimeout.
const (
	timelineEntries = 1 << 16
	timelineTimeout = 500 * time.Millisecond
)

// timelines holds a timeline for each partition that this broker leads, once it was asked about. Its zero value is
// ready.
type timelines struct {
	prepare sync.Once
	// turn is full while a request uses all. Unlike a mutex, it lets the others give up if that one's disk hangs.
	turn chan struct{}
	all  map[tenure]*timeline.Timeline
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
		err := visit(ts.all[key], src, budget)
		// An offset is out of range if retention has just removed its segment.
		unfinished = unfinished || errors.Is(err, timeline.ErrUnfinished) || errors.Is(err, partition.ErrOffsetOutOfRange)
	}
	maps.DeleteFunc(ts.all, func(key tenure, _ *timeline.Timeline) bool { return !led[key] })
	return unfinished
}
