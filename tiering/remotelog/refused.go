package remotelog

import (
	"context"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/objstore"
)

const (
	// refusedRetryInterval is the pause between two rounds of refusedRetrier, and the time limit of each read.
	refusedRetryInterval = 15 * time.Second
	// A round ends after so many reads or failures, so that a fault that lasts costs few requests.
	refusedRetriesMax, refusedFailuresMax = 100, 3
)

// refusedRetrier asks again for the objects that the store has refused to send (R14). Old records may find no reader
// for months, and until then the status would report a fault that was mended.
type refusedRetrier struct {
	log     *Log
	lastKey string // the next round begins after it, so that objects which stay refused keep no other from its turn
}

func (r *refusedRetrier) round(ctx context.Context) {
	refused := slices.DeleteFunc(r.log.BadObjects(), func(o BadObject) bool { return !o.isRefusedSegment() })
	next := max(0, slices.IndexFunc(refused, func(o BadObject) bool { return o.Key > r.lastKey }))
	refused = slices.Concat(refused[next:], refused[:next])
	failures := 0
	for _, o := range refused[:min(len(refused), refusedRetriesMax)] {
		r.lastKey = o.Key
		if err := r.log.readFirstByte(ctx, o); err != nil {
			failures++
		}
		if failures == refusedFailuresMax {
			return
		}
	}
}

// isRefusedSegment leaves out the failures of an outage, which are forgotten after transientFailureTTL.
func (b BadObject) isRefusedSegment() bool {
	return b.withheld && !isOutage(b.Err) && b.Segment.ID != (cluster.SegmentID{})
}

// readFirstByte records its outcome as a consumer's read does. It passes the cache by, which may have that byte.
func (l *Log) readFirstByte(ctx context.Context, o BadObject) error {
	ctx, cancel := context.WithTimeout(ctx, refusedRetryInterval)
	defer cancel()
	find := func() (catalog.Segment, bool, error) {
		seg, ok, err := l.cfg.Catalog.Find(o.Partition, o.Segment.ID)
		return seg, ok && seg.State == catalog.Live, err
	}
	_, err := l.withSegment(ctx, o.Partition, find, func(seg catalog.Segment) error {
		if err := l.checkReadable(seg); err != nil {
			return err
		}
		if _, err := objstore.ReadRange(ctx, l.cfg.Store, seg.Key, 0, 1); err != nil {
			return err
		}
		l.recordServed(seg)
		return nil
	})
	return err
}
