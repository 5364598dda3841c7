package flush

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/archive"
	"strandline/tiering/backup"
)

const (
	// deletionWaitMax bounds how long a deletion waits for uploads.
	deletionWaitMax = 10 * time.Second
	// deletionWaitOnFailure ends that wait once a leader has reported only failures and obstacles for so long.
	deletionWaitOnFailure = 3 * time.Second
	// offsetsWait is how long a deletion waits for the groups' offsets, unless its uploads take longer anyway.
	offsetsWait     = time.Second
	deletionPollMin = 10 * time.Millisecond
	deletionPollMax = 200 * time.Millisecond
	// lossesInSummaryMax is how many partitions a client is told of. The log names all.
	lossesInSummaryMax = 5
)

// SaveBeforeDeletion uploads the records of topics that are about to be deleted, and the groups' offsets, if there is a
// recovery window. It takes at most half the time that ctx has left. It logs what it could not save, and returns a
// summary for each topic with such records.
func (f *Flusher) SaveBeforeDeletion(ctx context.Context, topics []request.TopicRef) map[cluster.TopicID]string {
	if !f.hasRecoveryWindow() {
		return nil
	}
	ctx, cancel := withDeletionDeadline(ctx)
	defer cancel()
	_ = f.cfg.CatchUp(ctx) // a protection may just have been lifted; after a failure, the local metadata must do
	img := f.cfg.Image()
	var items []Item
	for _, ref := range topics {
		t, ok := img.Topic(ref.Name)
		if ref.Name == "" {
			t, ok = img.TopicByID(ref.ID)
		}
		if !ok || !savesBeforeDeletion(t) || t.Hold != cluster.NoHold { // the controller keeps a held topic
			continue
		}
		for i := range t.Partitions {
			items = append(items, Item{Partition: cluster.TopicPartition{Topic: t.ID, Partition: int32(i)}})
		}
	}
	if len(items) == 0 {
		return nil
	}
	awaitOffsets := f.beginSavingOffsets(ctx, img)
	defer awaitOffsets()
	upload := func(ctx context.Context, items []Item) []Item { return f.awaitUploads(ctx, img, items) }
	return f.reportUnsaved(img, uploadTwice(ctx, items, upload), Item.lostWithTopicText)
}

// beginSavingOffsets saves the changed group offsets beside the uploads. wait returns when they are saved, after
// offsetsWait, or when ctx ends. If the deletion comes first, an undo gets the offsets of the save before.
func (f *Flusher) beginSavingOffsets(ctx context.Context, img *image.Image) (wait func()) {
	var items []Item
	if t, exists := img.Topic(f.cfg.OffsetsTopic); exists {
		for i := range t.Partitions {
			items = append(items, Item{Series: backup.Series(i), Deletion: true})
		}
	}
	waiting, stopWaiting := context.WithTimeout(ctx, offsetsWait)
	go func() {
		defer stopWaiting()
		// A cancelled save would count as a failure of the backup, which reports its own errors.
		saving, cancel := context.WithTimeout(context.WithoutCancel(ctx), flushStepTimeout)
		defer cancel()
		// An undo needs the store's owner object, which a new cluster without uploads may not have written yet.
		_, _ = f.cfg.Ownership.Check(saving)
		f.advanceFlushOnBrokers(saving, img, items)
	}()
	return func() { <-waiting.Done() }
}

// uploadTwice uploads partitions, and then what producers have written to them meanwhile. It returns those that are
// not done, and those that are done but still growing. ctx must have a deadline.
func uploadTwice(ctx context.Context, items []Item, upload flushStep) (unsaved []Item) {
	deadline, _ := ctx.Deadline()
	first, cancel := context.WithTimeout(ctx, time.Until(deadline)*4/5) // a slow partition leaves time for the others
	defer cancel()
	var again []Item
	ends := map[cluster.TopicPartition]cluster.Offset{}
	for _, it := range upload(first, items) {
		if it.Done || it.Why == "" {
			again = append(again, Item{Partition: it.Partition})
			ends[it.Partition] = it.End
		} else {
			unsaved = append(unsaved, it)
		}
	}
	for _, it := range upload(ctx, again) {
		if it.Done && it.End <= ends[it.Partition] {
			continue
		}
		if it.Done {
			it.Why = "producers may still be writing"
		}
		unsaved = append(unsaved, it)
	}
	return unsaved
}

// SaveBeforeTrim is SaveBeforeDeletion for the records below the new log start offsets of some of t's partitions.
func (f *Flusher) SaveBeforeTrim(ctx context.Context, t *image.Topic, starts map[int32]cluster.Offset) string {
	img := f.cfg.Image()
	policy := config.EffectiveTopic(f.configLayers(img, t)).CleanupPolicy
	if !f.hasRecoveryWindow() || !savesBeforeDeletion(t) || img.RecoveryWindowOf(policy, &f.cfg.Broker) == 0 {
		return ""
	}
	ctx, cancel := withDeletionDeadline(ctx)
	defer cancel()
	var items []Item
	for i := range int32(len(t.Partitions)) {
		if start := starts[i]; start > 0 {
			tp := cluster.TopicPartition{Topic: t.ID, Partition: i}
			items = append(items, Item{Partition: tp, Sealed: true, End: start})
		}
	}
	unsaved := slices.DeleteFunc(f.awaitUploads(ctx, img, items), func(it Item) bool { return it.Done })
	return f.reportUnsaved(img, unsaved, Item.unsavedText)[t.ID]
}

func (f *Flusher) hasRecoveryWindow() bool {
	cfg := &f.cfg
	return !cfg.Broker.Store.Attached && cfg.Image().RecoveryWindow(cfg.Broker.TierRecoveryWindow) > 0
}

// savesBeforeDeletion leaves out the topics that have no tier, or whose deletion will be refused.
func savesBeforeDeletion(t *image.Topic) bool { return t.Tiered && !t.Internal && !t.Protected() }

// withDeletionDeadline leaves at least half of a request's time for the deletion itself.
func withDeletionDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	wait := deletionWaitMax
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	return context.WithTimeout(ctx, wait)
}

// awaitUploads flushes partitions until ctx ends, and returns how far each has come.
func (f *Flusher) awaitUploads(ctx context.Context, img *image.Image, items []Item) []Item {
	shares := map[cluster.BrokerID][]Item{}
	for _, it := range items {
		_, leader := it.locate(img, "")
		it.Deletion = true
		shares[leader] = append(shares[leader], it)
	}
	return awaitShares(ctx, shares, f.advanceBeforeDeletion)
}

// advanceBeforeDeletion takes each item one step further, and marks those for which waiting cannot help.
func (f *Flusher) advanceBeforeDeletion(ctx context.Context, open []Item) []Item {
	img := f.cfg.Image()
	after := f.advanceFlushOnBrokers(ctx, img, open)
	for i := range after {
		it := &after[i]
		t, exists := img.TopicByID(it.Partition.Topic)
		if !exists { // another request has deleted it, and has reported what is lost
			it.Done = true
		} else if !it.Done && it.Why == "" {
			it.Why = archive.UploadsDisabledReason(config.EffectiveTopic(f.configLayers(img, t)))
		}
	}
	return after
}

// flushStep returns the items one step further, in a new slice.
type flushStep func(context.Context, []Item) []Item

// awaitShares advances each leader's items on their own, so that a silent leader holds up no other. It returns the
// unfinished items when ctx ends, even if a step hangs.
func awaitShares(ctx context.Context, shares map[cluster.BrokerID][]Item, step flushStep) (after []Item) {
	var all []*leaderShare
	for _, items := range shares {
		share := &leaderShare{open: items, ended: make(chan struct{})}
		all = append(all, share)
		go share.run(ctx, step)
	}
	for _, share := range all {
		select {
		case <-share.ended:
		case <-ctx.Done():
		}
		after = append(after, share.items()...)
	}
	return after
}

// leaderShare is the partitions that one broker led when the wait began.
type leaderShare struct {
	ended chan struct{}

	mu         sync.Mutex
	open, done []Item // only run changes them
}

func (s *leaderShare) items() []Item {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(s.open, s.done)
}

func (s *leaderShare) record(stepped []Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = nil
	for _, it := range stepped {
		if it.Done {
			s.done = append(s.done, it)
		} else {
			s.open = append(s.open, it)
		}
	}
}

func (s *leaderShare) run(ctx context.Context, step flushStep) {
	defer close(s.ended)
	lastAdvancing := time.Now()
	for round := 0; ; round++ {
		stepped := step(ctx, s.open)
		if ctx.Err() != nil { // a step that the deadline cut short would blame a healthy leader
			return
		}
		s.record(stepped)
		if slices.ContainsFunc(s.open, func(it Item) bool { return it.Why == "" }) {
			lastAdvancing = time.Now()
		}
		if len(s.open) == 0 || time.Since(lastAdvancing) >= deletionWaitOnFailure {
			return
		}
		if !chans.Sleep(ctx, backoff.Pause(round, deletionPollMin, deletionPollMax)) {
			return
		}
	}
}

// reportUnsaved logs each unsaved partition, and sums them up by topic. The summaries leave out the causes, because
// the store's errors are not for every client that may delete.
func (f *Flusher) reportUnsaved(
	img *image.Image, unsaved []Item, text func(it Item, uploaded cluster.Offset) string,
) map[cluster.TopicID]string {
	slices.SortFunc(unsaved, func(a, b Item) int {
		return cmp.Compare(a.Partition.Partition, b.Partition.Partition)
	})
	losses := map[cluster.TopicID][]string{}
	for _, it := range unsaved {
		where, _ := it.locate(img, "")
		sum, _ := f.cfg.Catalog.Summary(it.Partition)
		records := text(it, max(sum.RemoteEnd, sum.LogStart))
		f.cfg.Logger.Warn("a deletion waits no longer; records that are not uploaded cannot return",
			"topic", where.Topic, "partition", where.Partition, "records", records,
			"reason", cmp.Or(it.Why, "the upload did not finish in time"))
		id := it.Partition.Topic
		losses[id] = append(losses[id], fmt.Sprintf("%s in partition %d", records, where.Partition))
	}
	summaries := map[cluster.TopicID]string{}
	for id, list := range losses {
		if more := len(list) - lossesInSummaryMax; more > 0 {
			list = append(list[:lossesInSummaryMax], fmt.Sprintf("and records of %d more", more))
		}
		summaries[id] = strings.Join(list, ", ")
	}
	return summaries
}

// unsavedText names the records that an unfinished item lacks, if the uploaded ones end at the given offset.
func (it Item) unsavedText(uploaded cluster.Offset) string {
	switch {
	case !it.Sealed: // no leader has said where the log ends
		return fmt.Sprintf("any offsets from %d on", uploaded)
	case uploaded < it.End:
		return fmt.Sprintf("offsets %d to %d", uploaded, it.End-1)
	}
	return fmt.Sprintf("perhaps some offsets below %d", it.End) // a manifest is missing, or an object is bad
}

// lostWithTopicText is unsavedText for the deletion of a topic, which also takes the records after the item's end.
func (it Item) lostWithTopicText(uploaded cluster.Offset) string {
	switch {
	case it.Done:
		return fmt.Sprintf("any offsets from %d on", it.End)
	case it.Sealed:
		return it.unsavedText(uploaded) + " and any later ones"
	}
	return it.unsavedText(uploaded)
}
