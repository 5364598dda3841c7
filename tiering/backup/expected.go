package backup

import (
	"context"
	"errors"
	"time"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/tiering/manifest"
)

var errAwaitsFirstSave = errors.New("the group offsets have not been saved since the start")

// Expected says what the store must have of a sequence of objects in which each replaces the one before.
type Expected struct {
	Prefix string `json:"prefix"`
	// Key is the newest object that its writer knows of. A later one will do too. It equals Prefix if any will do.
	Key string `json:"key"`
}

// NeedsManifest reports whether a recovery needs a manifest of the partition with this summary. Even without objects,
// the manifest says where the offsets go on. An import has none until it ends (sweep W11).
func NeedsManifest(sum catalog.Summary) bool {
	return (sum.RemoteEnd > 0 || sum.LogStart > 0) && !sum.Importing()
}

// WriterOf returns the broker that writes a series, or cluster.NoBroker.
func (w *Writer) WriterOf(id Series) cluster.BrokerID {
	img := w.cfg.Image()
	if t, ok := img.Topic(w.cfg.OffsetsTopic); ok && id != SnapshotSeries {
		if _, p, ok := img.Partition(cluster.TopicPartition{Topic: t.ID, Partition: int32(id)}); ok {
			return p.Leader
		}
	}
	return SnapshotWriter(img)
}

// AllSeries returns the series of the snapshot, and those of the group offsets.
func (w *Writer) AllSeries() []Series {
	all := []Series{SnapshotSeries}
	if t, ok := w.cfg.Image().Topic(w.cfg.OffsetsTopic); ok {
		for i := range t.Partitions {
			all = append(all, Series(i))
		}
	}
	return all
}

// Expects returns what the store must have of a series that this broker writes, or nil if nothing is due yet. It returns
// an error if it cannot tell.
func (w *Writer) Expects(ctx context.Context, layout manifest.Layout, id Series) (*Expected, error) {
	s, unlock, err := w.lockSeries(ctx, id)
	if err != nil {
		return nil, err
	}
	defer unlock()
	first := ObjectName{Generation: w.cfg.Ownership.Generation(), Series: id}
	at, writes := w.writerPositionOf(id)
	switch {
	case !writes:
		return nil, ErrNotWriter
	case s.newest != nil:
		return &Expected{Prefix: first.SeriesPrefix(layout), Key: s.newest.Key(layout)}, nil
	case s.current && at.term == s.at.term: // the series was empty at the last save
		return nil, nil
	}
	expected, err := w.ExpectsByAge(layout, id)
	justStarted := w.cfg.Now().Sub(w.cfg.Started) < 2*saveInterval
	if expected == nil || id == SnapshotSeries || !justStarted {
		return expected, err
	}
	// A stop saves no offsets. So without any object, they may be lost, or may be the last seconds' first commits.
	for _, err := range w.cfg.Store.List(ctx, expected.Prefix, "") {
		return expected, err
	}
	return nil, errAwaitsFirstSave
}

// ExpectsByAge is Expects without a writer's memory, as after a restart. It expects any object of a series whose
// content is overdue. Every broker can tell that of the snapshot, but only the coordinator of group offsets.
func (w *Writer) ExpectsByAge(layout manifest.Layout, id Series) (*Expected, error) {
	first := ObjectName{Generation: w.cfg.Ownership.Generation(), Series: id}
	if !w.StoreInUse() || first.Generation == 0 || onTick.mustAwaitRecovery(w.cfg.Image(), id) {
		return nil, nil
	}
	if overdue, err := w.hasOverdueContent(id); err != nil || !overdue {
		return nil, err
	}
	prefix := first.SeriesPrefix(layout)
	return &Expected{Prefix: prefix, Key: prefix}, nil
}

func (w *Writer) hasOverdueContent(id Series) (overdue bool, _ error) {
	img := w.cfg.Image()
	if id == SnapshotSeries {
		for t := range img.Topics() {
			overdue = overdue || w.IsOverdue(t.CreatedMs)
		}
		return overdue, nil
	}
	err := w.cfg.Queues(int32(id), func(q group.StoredQueue) {
		t, exists := img.TopicByID(q.Topic) // a queue has no date of its own
		overdue = overdue || (exists && w.IsOverdue(t.CreatedMs))
	})
	if err != nil {
		return false, err
	}
	err = w.cfg.Committed(int32(id), func(_ string, o group.StoredOffset) {
		overdue = overdue || w.IsOverdue(o.CommitTime.UnixMilli())
	})
	return overdue, err
}

// IsOverdue reports whether a change of that time should be in the store by now: it precedes this broker's start, or
// has missed two rounds of writes. A young cluster has no such change.
func (w *Writer) IsOverdue(changedMs int64) bool {
	return changedMs < w.cfg.Started.UnixMilli() || w.IsOverdueSinceStart(changedMs)
}

// IsOverdueSinceStart reports whether a change of that time has missed two rounds of writes since this broker's start.
func (w *Writer) IsOverdueSinceStart(changedMs int64) bool {
	waited := w.cfg.Now().Sub(time.UnixMilli(max(changedMs, w.cfg.Started.UnixMilli())))
	return waited > 2*max(saveInterval, w.cfg.Broker.TierManifestEvery)
}
