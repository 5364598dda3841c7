package verify

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/tiering/inventory"
	"strandline/tiering/journalobject"
	"strandline/tiering/objstore"
	"strandline/tiering/replay"
)

// journalRemedy mends any fault of the journal, because the logs have all its records.
const journalRemedy = "run `strandline tier flush`, after which no recovery needs it"

// checkJournal has each object of the journal read, and looks for gaps.
func (ve *verification) checkJournal(ctx context.Context, readers *errgroup.Group) error {
	listed, err := journalobject.List(ctx, ve.Store, ve.layout)
	if len(listed) == 0 {
		return err
	}
	for _, o := range listed {
		ve.update(func(p *Progress) { p.TotalBytes += o.Bytes })
		ve.startCheck(readers, o.Bytes, func(store objstore.Store) ([]Finding, error) {
			return ve.checkJournalObject(ctx, store, o)
		})
	}
	ve.startCheck(readers, 0, func(objstore.Store) ([]Finding, error) { return ve.checkJournalGaps(ctx) })
	return nil
}

func journalFinding(key string, problem Problem, detail string) []Finding {
	return []Finding{{Key: key, Problem: problem, Detail: detail + "; " + journalRemedy, inJournal: true}}
}

// checkJournalObject reads an object of the journal. One that is gone has usually been replaced by segments.
// Otherwise checkJournalGaps finds it.
func (ve *verification) checkJournalObject(
	ctx context.Context, store objstore.Store, o journalobject.Object,
) ([]Finding, error) {
	err := o.Verify(ctx, store)
	switch problem := ve.confirmedProblemOf(ctx, err); problem {
	case Missing:
		return nil, nil
	case "":
		return nil, err
	default:
		return journalFinding(o.Key, problem, err.Error()), nil
	}
}

// checkJournalGaps reports the partitions whose records in the journal do not continue their segments (Y7).
func (ve *verification) checkJournalGaps(ctx context.Context) ([]Finding, error) {
	gaps, err := ve.findJournalGaps(ctx)
	if len(gaps) == 0 {
		return nil, err
	}
	// Objects come and go during a listing. Such a gap has closed or moved by the next one.
	again, err := ve.findJournalGaps(ctx)
	maps.DeleteFunc(again, func(tp cluster.TopicPartition, at cluster.Offset) bool {
		before, found := gaps[tp]
		return !found || before != at
	})
	if len(again) == 0 {
		return nil, err
	}
	detail := fmt.Sprintf("a part of the journal, so a recovery would end early (partitions: %d)", len(again))
	return journalFinding(ve.layout.JournalPrefix(), Missing, detail), nil
}

// findJournalGaps returns the offset of each partition's first gap in the series that this cluster writes.
func (ve *verification) findJournalGaps(ctx context.Context) (map[cluster.TopicPartition]cluster.Offset, error) {
	listed, err := journalobject.List(ctx, ve.Store, ve.layout)
	if len(listed) == 0 {
		return nil, err
	}
	// The catalog must be later than the listing, or it could lack the segments that have replaced an object.
	if err := ve.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("no controller confirms the catalog: %w", err)
	}
	img := ve.Image()
	own := journalobject.PresentSeries(ve.Ownership, img)
	listed = slices.DeleteFunc(listed, func(o journalobject.Object) bool { return o.Name.Series != own })
	topics := map[cluster.TopicID]replay.Topic{}
	for t := range img.Topics() {
		if !t.Tiered || t.IsAttached() {
			continue
		}
		topics[t.ID] = replay.Topic{Scanned: map[int32]*inventory.ScannedPartition{}}
		for n := range int32(len(t.Partitions)) {
			tp := cluster.TopicPartition{Topic: t.ID, Partition: n}
			sum, _ := ve.Catalog.Summary(tp)
			topics[t.ID].Scanned[n] = &inventory.ScannedPartition{TP: tp, End: max(sum.RemoteEnd, sum.LogStart)}
		}
	}
	survey, err := replay.Read(ctx, &throttledStore{Store: ve.Store, run: ve}, listed, topics)
	if err != nil {
		return nil, err
	}
	gaps := map[cluster.TopicPartition]cluster.Offset{}
	for _, t := range survey.Tails {
		if t.BrokenAt > 0 {
			gaps[t.Partition.TP] = t.End
		}
	}
	return gaps, nil
}

// recheckJournal checks a finding in the journal again.
func (ve *verification) recheckJournal(ctx context.Context, store objstore.Store, key string) ([]Finding, error) {
	name, isObject := journalobject.ParseKey(ve.layout, key)
	if !isObject {
		return ve.checkJournalGaps(ctx)
	}
	info, err := store.Head(ctx, key)
	if problemOf(err) == Missing {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return ve.checkJournalObject(ctx, store, journalobject.Object{Name: name, Info: info})
}
