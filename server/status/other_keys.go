package status

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/watch"
	"strandline/tiering/segmentobject"
)

// The budget of one request. It begins lookups only in the first quarter of its wait, so that slow ones can still end.
const (
	otherKeysWaitMax        = 10 * time.Second
	otherKeysObjectsPerPage = 16384
	otherKeysRangesPerPage  = 16384
)

// A lookup takes one slot, and one more for each keyLookupSlotBytes that it reads. So a slow link is not shared by so
// many large reads that none ends in time.
const (
	keyLookupSlotCount = 128
	keyLookupSlotsMax  = keyLookupSlotCount / 4
	keyLookupSlotBytes = 128 << 10
)

// keyLookupSlots bounds the lookups of all of a broker's requests together. The zero value is ready for use.
type keyLookupSlots struct {
	once  sync.Once
	slots *semaphore.Weighted
}

func (k *keyLookupSlots) get() *semaphore.Weighted {
	k.once.Do(func() { k.slots = semaphore.NewWeighted(keyLookupSlotCount) })
	return k.slots
}

// otherKeys finds the uploaded offsets that a search for some keys can skip. An outdated catalog does no harm, because
// an uploaded offset never gets another record.
func (r *Reporter) otherKeys(ctx context.Context, q Query) (report.OtherKeys, error) {
	var query report.OtherKeysQuery
	if err := json.Unmarshal([]byte(q.url.Query().Get("query")), &query); err != nil {
		return report.OtherKeys{}, fmt.Errorf("%w: query: %w", errBadQuery, err)
	}
	switch {
	case q.topic == nil || q.topic.ID != query.Topic:
		return report.OtherKeys{}, fmt.Errorf("%w with the id %s and this name", ErrNoTopic, query.Topic)
	case !q.caller.May(access.Read, access.Topic, q.topic.Name):
		return report.OtherKeys{}, fmt.Errorf("%w: %s needs Read on the topic", errDenied, q.caller.Principal)
	case len(query.Ranges) > report.OtherTimesRangesMax || len(query.Probe.Hashes) > report.OtherKeysHashesMax:
		return report.OtherKeys{}, fmt.Errorf("%w: too many ranges or hashes", errBadQuery)
	case !slices.IsSorted(query.Probe.Hashes):
		return report.OtherKeys{}, fmt.Errorf("%w: the hashes do not rise", errBadQuery)
	}
	page := otherKeysPage{catalog: r.Meta.Catalog(), query: query, slots: r.keyLookups.get()}
	if r.Parts != nil {
		page.find = r.Parts.Remote.FindKeys
	}
	answer, err := page.build(ctx)
	if config.EffectiveTopic(config.Layers{Topic: q.topic.Configs}).CleanupPolicy.Compact() {
		// A compacted topic gets no key index, so the caller must not advise one.
		answer.UnindexedBytes = 0
	}
	return answer, err
}

// otherKeysPage builds one answer.
type otherKeysPage struct {
	catalog watch.Catalog
	find    func(context.Context, catalog.Segment, segmentobject.KeyLookup) ([]segmentobject.OffsetRange, error)
	query   report.OtherKeysQuery
	slots   *semaphore.Weighted

	// No lookup starts after the context beginning has ended. Running ones are given up when the context reading ends.
	beginning, reading context.Context

	lookups      sync.WaitGroup
	objects      int          // taken so far
	ranges       atomic.Int64 // that the lookups have found
	read, failed atomic.Bool  // some lookup has succeeded; some has failed, or found no slot
}

// searchedObject is an object with the offsets that may have the keys.
type searchedObject struct {
	catalog.Segment
	mayHave []segmentobject.OffsetRange
}

func (p *otherKeysPage) build(ctx context.Context) (answer report.OtherKeys, _ error) {
	defer p.lookups.Wait()
	wait := time.Duration(min(max(p.query.WaitMs, 0), otherKeysWaitMax.Milliseconds())) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	beginning, stopBeginning := context.WithTimeout(ctx, wait/4)
	defer stopBeginning()
	p.reading, p.beginning = ctx, beginning
	searched := make([][]*searchedObject, len(p.query.Ranges))
	for i, r := range p.query.Ranges {
		var err error
		if searched[i], r, err = p.searchRange(r); err != nil {
			return answer, err
		}
		if r.From < r.End {
			answer.Rest = append(answer.Rest, r)
		}
	}
	p.lookups.Wait()
	for i, objects := range searched {
		if p.query.Backward {
			slices.Reverse(objects)
		}
		for _, o := range objects {
			o.addTo(&answer, p.query.Ranges[i])
		}
	}
	answer.Stalled = p.failed.Load() && !p.read.Load()
	return answer, nil
}

// searchRange begins the lookups of a range's objects until the page is full, and returns the rest of the range.
func (p *otherKeysPage) searchRange(
	r report.OffsetRange,
) (objects []*searchedObject, rest report.OffsetRange, _ error) {
	if p.full() {
		return nil, r, nil
	}
	segments, err := p.segmentsOf(r)
	if err != nil {
		return nil, r, err
	}
	found := new(atomic.Bool)
	for _, s := range segments {
		o := &searchedObject{Segment: s, mayHave: []segmentobject.OffsetRange{{From: s.Base, End: s.End}}}
		if p.full() || !p.beginLookup(o, found) {
			return objects, r, nil
		}
		objects = append(objects, o)
		p.objects++
		if p.query.Backward {
			r.End = int64(s.Base)
		} else {
			r.From = int64(s.End)
		}
	}
	return objects, report.OffsetRange{}, nil
}

func (p *otherKeysPage) full() bool {
	return p.objects == otherKeysObjectsPerPage || p.ranges.Load() >= otherKeysRangesPerPage ||
		(p.objects > 0 && p.beginning.Err() != nil)
}

// segmentsOf returns the objects of a range in the query's direction. Of very many, it returns the first ones in that
// direction. They are one more than a page takes, so that searchRange sees that a rest remains.
func (p *otherKeysPage) segmentsOf(r report.OffsetRange) (segments []catalog.Segment, _ error) {
	tp := cluster.TopicPartition{Topic: p.query.Topic, Partition: r.Partition}
	from := cluster.Offset(r.From)
	first, found, err := p.catalog.FindOffset(tp, from)
	if err != nil {
		return nil, err
	}
	if found {
		from = first.Base
	}
	for s, err := range p.catalog.Live(tp, from) {
		if err != nil {
			return nil, err
		}
		enough := len(segments) > otherKeysObjectsPerPage
		if int64(s.Base) >= r.End || (enough && !p.query.Backward) {
			break
		}
		if enough {
			segments = segments[1:]
		}
		segments = append(segments, s)
	}
	if p.query.Backward {
		slices.Reverse(segments)
	}
	return segments, nil
}

// beginLookup narrows o.mayHave in the background, and sets found if offsets remain. A failure leaves all of them. It
// reports false if the object must wait for the next page.
func (p *otherKeysPage) beginLookup(o *searchedObject, found *atomic.Bool) bool {
	lookup, ok := segmentobject.NewKeyLookup(o.SegmentSpan, o.Object, p.query.Probe)
	if !ok || len(p.query.Probe.Hashes) == 0 || p.find == nil {
		found.Store(true)
		return true
	}
	if p.query.UntilFound && found.Load() {
		return false
	}
	slots := min(1+lookup.Bytes()/keyLookupSlotBytes, keyLookupSlotsMax)
	// Acquire fails once beginning has ended, even if slots are free. A page must still get its first object.
	if !p.slots.TryAcquire(slots) && p.slots.Acquire(p.beginning, slots) != nil {
		p.failed.Store(true)
		return false
	}
	p.lookups.Go(func() {
		defer p.slots.Release(slots)
		if mayHave, err := p.find(p.reading, o.Segment, lookup); err == nil {
			o.mayHave = mayHave
			p.read.Store(true)
		} else {
			p.failed.Store(true)
		}
		if len(o.mayHave) > 0 {
			p.ranges.Add(int64(len(o.mayHave)))
			found.Store(true)
		}
	})
	return true
}

// addTo adds the offsets that the object rules out to an answer, and the size of the others within r.
func (o *searchedObject) addTo(answer *report.OtherKeys, r report.OffsetRange) {
	from, offsets := o.Base, int64(0)
	// The empty range at the end yields the skip after the last offsets that may have the keys.
	for _, kept := range append(o.mayHave, segmentobject.OffsetRange{From: o.End, End: o.End}) {
		if from < kept.From {
			skip := report.OffsetRange{Partition: r.Partition, From: int64(from), End: int64(kept.From)}
			answer.Skip = appendSkip(answer.Skip, skip)
		}
		from = kept.End
		offsets += max(min(int64(kept.End), r.End)-max(int64(kept.From), r.From), 0)
	}
	bytes := int64(float64(o.Object.SegmentBytes) * float64(offsets) / float64(o.End-o.Base))
	answer.Bytes += bytes
	if !o.Object.HasKeyIndex() {
		answer.UnindexedBytes += bytes
	}
}
