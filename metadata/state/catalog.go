package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/store"
)

func encodeBaseOffset(base cluster.Offset) []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(base))
}

// liveBaseOffset finds the base offset of a live segment by its id.
func liveBaseOffset(r store.Reader, tp cluster.TopicPartition, id cluster.SegmentID) (cluster.Offset, bool, error) {
	b, ok, err := r.Get(store.LiveSegmentByIDKey(tp, id))
	if err != nil || !ok {
		return 0, false, err
	}
	if len(b) != 8 {
		return 0, false, fmt.Errorf("base offset of live segment %s of %s: %d bytes", id, tp, len(b))
	}
	return cluster.Offset(binary.BigEndian.Uint64(b)), true, nil
}

// segmentReader reads the segments of one partition: a catalog.Reader.
type segmentReader struct {
	r  store.Reader
	tp cluster.TopicPartition
}

var _ catalog.Reader = segmentReader{}

func (r segmentReader) decode(b []byte) (catalog.Segment, error) {
	s, err := catalog.DecodeSegment(b)
	if err != nil {
		err = fmt.Errorf("segment of %s: %w", r.tp, err)
	}
	return s, err
}

func (r segmentReader) get(key []byte) (catalog.Segment, bool, error) {
	b, ok, err := r.r.Get(key)
	if err != nil || !ok {
		return catalog.Segment{}, false, err
	}
	s, err := r.decode(b)
	return s, err == nil, err
}

func (r segmentReader) summary() (catalog.Summary, error) {
	b, ok, err := r.r.Get(store.SummaryKey(r.tp))
	if err != nil || !ok {
		return catalog.NewSummary(), err
	}
	sum, err := catalog.DecodeSummary(b)
	if err != nil {
		err = fmt.Errorf("summary of %s: %w", r.tp, err)
	}
	return sum, err
}

func (r segmentReader) Segment(id cluster.SegmentID) (catalog.Segment, bool, error) {
	if base, ok, err := liveBaseOffset(r.r, r.tp, id); err != nil {
		return catalog.Segment{}, false, err
	} else if ok {
		return r.get(store.LiveSegmentKey(r.tp, base))
	}
	return r.get(store.NonLiveSegmentKey(r.tp, id))
}

func (r segmentReader) LiveAtOrBefore(o cluster.Offset) (catalog.Segment, bool, error) {
	if o < 0 {
		return catalog.Segment{}, false, nil
	}
	e, ok, err := r.r.Last(store.LiveSegmentsUpTo(r.tp, o))
	if err != nil || !ok {
		return catalog.Segment{}, false, err
	}
	s, err := r.decode(e.Value)
	return s, err == nil, err
}

func (r segmentReader) LiveFrom(o cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return r.scan(store.LiveSegmentsFrom(r.tp, o))
}

func (r segmentReader) scan(rng store.Range) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		for e, err := range r.r.Scan(rng) {
			var s catalog.Segment
			if err == nil {
				s, err = r.decode(e.Value)
			}
			if err != nil {
				yield(catalog.Segment{}, err)
				return
			}
			if !yield(s, nil) {
				return
			}
		}
	}
}

// dbWasReplaced reports whether a lookup failed because a snapshot restore has just replaced db.
func (s *State) dbWasReplaced(err error, db *store.DB) bool {
	if !errors.Is(err, store.ErrClosed) {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.db != db && !s.closed
}

// View implements watch.Catalog.
func (s *State) View(tp cluster.TopicPartition, read func(catalog.Summary, catalog.Reader) error) error {
	snap, err := s.snapshot()
	if err != nil {
		return err
	}
	defer func() { _ = snap.Close() }()
	p := segmentReader{r: snap, tp: tp}
	sum, err := p.summary()
	if err != nil {
		return err
	}
	return read(sum, p)
}

// findSegmentInSnapshot runs fn on a database snapshot, so that segments cannot be replaced between two of its reads.
func findSegmentInSnapshot(
	s *State, tp cluster.TopicPartition,
	fn func(sum catalog.Summary, r catalog.Reader) (catalog.Segment, bool, error),
) (seg catalog.Segment, found bool, err error) {
	err = s.View(tp, func(sum catalog.Summary, r catalog.Reader) (err error) {
		seg, found, err = fn(sum, r)
		return err
	})
	return seg, found, err
}

func (s *State) summaryLocked(tp cluster.TopicPartition) catalog.Summary {
	if sum, ok := s.tables.summaries[tp]; ok {
		return sum
	}
	return catalog.NewSummary()
}

// Summary implements watch.Catalog, as do the methods below.
func (s *State) Summary(tp cluster.TopicPartition) (catalog.Summary, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	sum, ok := s.tables.summaries[tp]
	return sum, ok
}

func (s *State) FindOffset(tp cluster.TopicPartition, o cluster.Offset) (catalog.Segment, bool, error) {
	for { // one read needs no snapshot
		s.mu.RLock()
		db, sum := s.db, s.summaryLocked(tp)
		s.mu.RUnlock()
		seg, ok, err := catalog.FindOffset(sum, segmentReader{r: db, tp: tp}, o)
		if s.dbWasReplaced(err, db) {
			continue
		}
		if err == nil && !ok && sum.LogStart <= o && o < sum.RemoteEnd {
			s.awaitPublished() // the database may be one command ahead of the summary (T8)
		}
		return seg, ok, err
	}
}

func (s *State) FindTimestamp(
	tp cluster.TopicPartition, ts int64, from cluster.Offset,
) (catalog.Segment, bool, error) {
	return findSegmentInSnapshot(s, tp, func(sum catalog.Summary, r catalog.Reader) (catalog.Segment, bool, error) {
		return catalog.FindTimestamp(sum, r, ts, from)
	})
}

func (s *State) FindEpoch(tp cluster.TopicPartition, e cluster.LeaderEpoch) (catalog.Segment, bool, error) {
	return findSegmentInSnapshot(s, tp, func(sum catalog.Summary, r catalog.Reader) (catalog.Segment, bool, error) {
		return catalog.FindEpoch(sum, r, e)
	})
}

func (s *State) Find(tp cluster.TopicPartition, id cluster.SegmentID) (catalog.Segment, bool, error) {
	seg, ok, err := findSegmentInSnapshot(s, tp,
		func(_ catalog.Summary, r catalog.Reader) (catalog.Segment, bool, error) {
			return r.Segment(id)
		})
	if d, deleted := s.deletedTopic(tp.Topic); ok && deleted {
		seg = d.SegmentAfterDeletion(seg)
	}
	return seg, ok, err
}

func (s *State) Live(tp cluster.TopicPartition, from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		for {
			db, began := s.currentDB(), false
			for seg, err := range (segmentReader{r: db, tp: tp}).LiveFrom(from) {
				if !began && s.dbWasReplaced(err, db) {
					break // the database was replaced before anything was read
				}
				began = true
				if !yield(seg, err) {
					return
				}
			}
			if began || s.currentDB() == db {
				return
			}
		}
	}
}

func (s *State) Segments(tp cluster.TopicPartition, from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		snap, err := s.snapshot()
		if err != nil {
			yield(catalog.Segment{}, err)
			return
		}
		defer func() { _ = snap.Close() }()
		s.allSegments(segmentReader{r: snap, tp: tp}, from)(yield)
	}
}

func (s *State) Snapshot(tp cluster.TopicPartition, from cluster.Offset) (catalog.Summary, []catalog.Segment, error) {
	snap, err := s.snapshot()
	if err != nil {
		return catalog.Summary{}, nil, err
	}
	defer func() { _ = snap.Close() }()
	p := segmentReader{r: snap, tp: tp}
	var list []catalog.Segment
	for seg, err := range s.allSegments(p, from) {
		if err != nil {
			return catalog.Summary{}, nil, err
		}
		list = append(list, seg)
	}
	sum, err := p.summary()
	return sum, list, err
}

// allSegments yields the segments of every state, by base offset. p must read a snapshot.
func (s *State) allSegments(p segmentReader, from cluster.Offset) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		d, deleted := s.deletedTopic(p.tp.Topic)
		emit := func(seg catalog.Segment) bool {
			if deleted {
				seg = d.SegmentAfterDeletion(seg)
			}
			return yield(seg, nil)
		}
		var others []catalog.Segment
		for seg, err := range p.scan(store.NonLiveSegmentRange(p.tp)) {
			if err != nil {
				yield(catalog.Segment{}, err)
				return
			}
			if seg.Base >= from {
				others = append(others, seg)
			}
		}
		slices.SortFunc(others, func(a, b catalog.Segment) int {
			return cmp.Or(cmp.Compare(a.Base, b.Base), slices.Compare(a.ID[:], b.ID[:]))
		})
		for seg, err := range p.LiveFrom(from) {
			if err != nil {
				yield(catalog.Segment{}, err)
				return
			}
			for len(others) > 0 && others[0].Base <= seg.Base {
				if !emit(others[0]) {
					return
				}
				others = others[1:]
			}
			if !emit(seg) {
				return
			}
		}
		for _, seg := range others {
			if !emit(seg) {
				return
			}
		}
	}
}

func (s *State) NonLive(tp cluster.TopicPartition, from cluster.SegmentID) iter.Seq2[catalog.Segment, error] {
	return func(yield func(catalog.Segment, error) bool) {
		snap, err := s.snapshot()
		if err != nil {
			yield(catalog.Segment{}, err)
			return
		}
		defer func() { _ = snap.Close() }()
		keys := store.NonLiveSegmentRange(tp)
		keys.Lower = store.NonLiveSegmentKey(tp, from)
		segmentReader{r: snap, tp: tp}.scan(keys)(yield)
	}
}

func (s *State) snapshot() (*store.Snapshot, error) {
	for {
		db := s.currentDB()
		snap, err := db.Snapshot()
		if !s.dbWasReplaced(err, db) {
			return snap, err
		}
	}
}

func (s *State) Partitions() iter.Seq[cluster.TopicPartition] {
	s.mu.RLock()
	all := make([]cluster.TopicPartition, 0, len(s.tables.summaries))
	for tp := range s.tables.summaries {
		all = append(all, tp)
	}
	s.mu.RUnlock()
	slices.SortFunc(all, func(a, b cluster.TopicPartition) int {
		return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
	return slices.Values(all)
}

func (s *State) DeletedTopics() []catalog.DeletedTopic {
	s.mu.RLock()
	out := make([]catalog.DeletedTopic, 0, len(s.tables.deleted))
	for _, d := range s.tables.deleted {
		out = append(out, d)
	}
	s.mu.RUnlock()
	slices.SortFunc(out, func(a, b catalog.DeletedTopic) int { return slices.Compare(a.Topic[:], b.Topic[:]) })
	return out
}

func (s *State) deletedTopic(topic cluster.TopicID) (catalog.DeletedTopic, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	d, ok := s.tables.deleted[topic]
	return d, ok
}

// Partition implements controller.Catalog, as does Deleted. The reader is valid until a
// snapshot restore replaces the database, and no controller stays active across that.
func (s *State) Partition(tp cluster.TopicPartition) (catalog.Summary, catalog.Reader, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.summaryLocked(tp), segmentReader{r: s.db, tp: tp}, nil
}

func (s *State) Deleted(topic cluster.TopicID) (catalog.DeletedTopic, bool, error) {
	d, ok := s.deletedTopic(topic)
	return d, ok, nil
}
