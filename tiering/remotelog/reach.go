package remotelog

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"strandline/metadata/catalog"
	"strandline/metadata/cluster"
	"strandline/tiering/objstore"
)

const (
	// reachChecksMax bounds the partitions whose objects are looked up at a time.
	reachChecksMax = 8
	// A failed lookup is repeated after a pause that doubles between these bounds.
	reachPauseMin = 250 * time.Millisecond
	reachPauseMax = 15 * time.Second
)

// reach tracks which objects this broker has found in its own store (R7).
type reach struct {
	mu         sync.Mutex
	partitions map[cluster.TopicPartition]*reached
	queue      []cluster.TopicPartition // each partition at most once
	workers    int
}

// reached says that the objects of the offsets [from, end) were found.
type reached struct {
	from, end cluster.Offset
	busy      bool
	pause     time.Duration
	notBefore time.Time
	missing   cluster.SegmentID // the last one that was logged
}

// ReachableEnd implements partition.RemoteLog. In a cluster it starts to look up the
// objects that it has not seen yet, so a later call returns more.
func (l *Log) ReachableEnd(tp cluster.TopicPartition, from cluster.Offset) cluster.Offset {
	sum, _ := l.cfg.Catalog.Summary(tp)
	if from = max(from, sum.LogStart); from >= sum.RemoteEnd || !l.cfg.Clustered() {
		return sum.RemoteEnd
	}
	l.reach.mu.Lock()
	defer l.reach.mu.Unlock()
	r := l.reach.partitions[tp]
	if r == nil {
		r = &reached{}
		l.reach.partitions[tp] = r
	}
	if from < r.from || from > r.end {
		r.from, r.end = from, from
	}
	if r.end < sum.RemoteEnd && !r.busy && !time.Now().Before(r.notBefore) {
		r.busy, l.reach.queue = true, append(l.reach.queue, tp)
		l.mu.Lock()
		defer l.mu.Unlock()
		if !l.closed && l.reach.workers < reachChecksMax {
			l.reach.workers++
			l.jobs.Go(l.checkQueued)
		}
	}
	return r.end
}

// Forget drops what is remembered about a partition that is no longer hosted.
func (l *Log) Forget(tp cluster.TopicPartition) {
	l.reach.mu.Lock()
	defer l.reach.mu.Unlock()
	delete(l.reach.partitions, tp)
}

// checkQueued looks up one object of each queued partition in turn, until none is left.
func (l *Log) checkQueued() {
	l.reach.mu.Lock()
	defer l.reach.mu.Unlock()
	for len(l.reach.queue) > 0 && l.ctx.Err() == nil {
		tp := l.reach.queue[0]
		l.reach.queue = l.reach.queue[1:]
		r := l.reach.partitions[tp]
		if r == nil {
			continue
		}
		at := r.end
		l.reach.mu.Unlock()
		seg, found, err := l.lookUp(tp, at)
		l.reach.mu.Lock()
		switch r.busy = found && err == nil; {
		case r.busy:
			if r.pause = 0; r.end == at {
				r.end = seg.End
			}
			l.reach.queue = append(l.reach.queue, tp)
		case err != nil:
			r.pause = min(max(2*r.pause, reachPauseMin), reachPauseMax)
			r.notBefore = time.Now().Add(r.pause)
		}
		if errors.Is(err, ErrMissingObject) && r.missing != seg.ID {
			r.missing = seg.ID
			l.cfg.Logger.Error("this broker's store lacks a remote segment, so the replica keeps its local segments from there on",
				"topic", l.nameOf(tp.Topic), "partition", tp.Partition, "offset", at, "store", l.cfg.Store.Location(), "error", err,
				"remedy", "give every broker the same remote.store settings, or restore the object")
		}
	}
	l.reach.workers--
}

// lookUp checks the object that holds an offset. found is false if no live segment does.
func (l *Log) lookUp(tp cluster.TopicPartition, at cluster.Offset) (seg catalog.Segment, found bool, err error) {
	if seg, found, err = l.cfg.Catalog.FindOffset(tp, at); err != nil || !found {
		return seg, false, err
	}
	ctx, cancel := context.WithTimeout(l.ctx, DefaultIndexTimeout)
	defer cancel()
	info, err := l.cfg.Store.Head(ctx, seg.Key)
	if err == nil && info.Bytes != seg.Object.ObjectBytes {
		return seg, true, fmt.Errorf("%w: %q has %d of %d bytes", ErrMissingObject, seg.Key, info.Bytes, seg.Object.ObjectBytes)
	}
	if !errors.Is(err, objstore.ErrNotFound) {
		return seg, true, err
	}
	if err := l.cfg.CatchUp(ctx); err != nil {
		return seg, true, err
	}
	if now, ok, err := l.cfg.Catalog.Find(tp, seg.ID); err != nil || !ok || now.State != catalog.Live {
		return seg, false, err
	}
	return seg, true, fmt.Errorf("%w: %q", ErrMissingObject, seg.Key)
}
