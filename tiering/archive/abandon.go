package archive

import (
	"context"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/upload"
)

// leads reports whether this broker still leads a partition in an epoch. If not, no upload of that epoch can be
// published.
func (a *Archiver) leads(tp cluster.TopicPartition, epoch cluster.LeaderEpoch) bool {
	r, hosted := a.cfg.Replica(tp)
	if !hosted {
		return false
	}
	current, leading := r.Leading()
	return leading && current == epoch
}

// abandonIntents tells the catalog that registered uploads have ended, and what became of their objects (A14). If that
// fails, the sweeper cleans them up after their deadlines.
func (a *Archiver) abandonIntents(ctx context.Context, tp cluster.TopicPartition, intents ...*uploadIntent) {
	for _, intent := range intents {
		err := a.submit(ctx, request.AbandonSegment{
			Partition:   tp,
			LeaderEpoch: intent.epoch,
			ID:          intent.span.ID,
			Outcome:     intent.tracker.Stop(),
		})
		if err != nil {
			a.cfg.Logger.Debug("an upload could not be given up in the catalog and will be by its deadline",
				"key", intent.span.Key, "error", err)
		}
		if isRetriableSubmitError(err) { // no controller answers
			return
		}
	}
}

// abandonIntentsOfEndedEpochs abandons the intents that no retry can use, because the partition has another leader or
// is deleted. During a shutdown, it leaves them to abandonAllIntents.
func (a *Archiver) abandonIntentsOfEndedEpochs(ctx context.Context, t *partitionTask) {
	var ended []*uploadIntent
	t.intents = slices.DeleteFunc(t.intents, func(intent *uploadIntent) bool {
		if ctx.Err() != nil || a.leads(t.tp, intent.epoch) {
			return false
		}
		ended = append(ended, intent)
		return true
	})
	a.abandonIntents(ctx, t.tp, ended...)
}

// abandonAllIntents abandons the uploads that Close has cancelled. All workers must have ended.
func (a *Archiver) abandonAllIntents() {
	left := map[cluster.TopicPartition][]*uploadIntent{}
	a.mu.Lock()
	for tp, t := range a.tasks {
		left[tp], t.intents = t.intents, nil
	}
	a.mu.Unlock()
	ctx, cancel := upload.ContextForAbandoning(a.ctx)
	defer cancel()
	for tp, intents := range left {
		a.abandonIntents(ctx, tp, intents...)
	}
}
