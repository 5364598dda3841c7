package status

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/watch"
)

// undo says whether a deletion in the query's topic could be undone.
func (r *Reporter) undo(ctx context.Context, q Query) (undo report.Undo, _ error) {
	switch {
	case q.topic == nil:
		return undo, fmt.Errorf("%w in the request; add ?topic=NAME", ErrNoTopic)
	case r.Broker.Store.Attached:
		return report.Undo{Obstacle: "this cluster only reads its store; the source's records stay there"}, nil
	case !q.topic.Tiered:
		return report.Undo{WindowMs: *r.recoveryWindowMs(), Obstacle: "the topic is not tiered"}, nil
	}
	windows := r.askWindows(ctx, q.img, q.img.Nodes())
	undo.WindowMs, _ = windows.bounds()
	undo.UnknownNodes = windows.unknownNodes(q.img)
	undo.Compacted = r.TopicConfig(q.topic).CleanupPolicy.Compact()
	compactedWindow := q.img.RecoveryWindowOf(config.CleanupCompact, r.Broker)
	undo.CompactedWindowMs = new(min(undo.WindowMs, compactedWindow.Milliseconds()))
	if undo.WindowMs == 0 {
		undo.Obstacle = cmp.Or(windows.difference(), config.RecoveryWindowKey+" is 0")
	} else if r.isUncoveredWithoutUploads(q) {
		undo.AgeWithoutUploadsMs = new(r.Now().UnixMilli() - q.topic.CreatedMs)
	}
	return undo, nil
}

// isUncoveredWithoutUploads reports whether the query's topic has neither a window at present, nor uploads.
func (r *Reporter) isUncoveredWithoutUploads(q Query) bool {
	for i := range int32(len(q.topic.Partitions)) {
		sum, known := r.Meta.Catalog().Summary(cluster.TopicPartition{Topic: q.topic.ID, Partition: i})
		if known && sum != catalog.NewSummary() {
			return false
		}
	}
	return q.img.PresentRecoveryWindow(q.topic.ID, config.CleanupDelete, r.Broker, r.Now()) == 0
}

// undoOrPreview answers report.UndoPath. A preview also says which records depend on an upload that is yet to come.
func (r *Reporter) undoOrPreview(ctx context.Context, q Query) (undo report.Undo, err error) {
	if !q.url.Query().Has("preview") || q.topic == nil || !q.topic.Tiered || r.Broker.Store.Attached {
		return r.undo(ctx, q)
	}
	holds := r.gatherHoldsDuring(ctx, q, func() { undo, err = r.undo(ctx, q) })
	undo.UploadsPaused = holds.Stop(hold.Uploads)
	for i := range int32(len(q.topic.Partitions)) {
		sum, _ := r.Meta.Catalog().Summary(cluster.TopicPartition{Topic: q.topic.ID, Partition: i})
		end := sum.RemoteEnd
		if sum.Importing() { // the objects of an import count only once it has ended
			end = sum.LogStart
		}
		undo.UploadedEnds = append(undo.UploadedEnds, int64(end))
	}
	return undo, err
}

// prepareTrim uploads the records that a trim is about to delete. It is no admin action, because those need Alter on
// the cluster, which a trim does not.
func (r *Reporter) prepareTrim(ctx context.Context, q Query) (undo report.Undo, _ error) {
	params := q.url.Query()
	var starts map[int32]cluster.Offset
	timeoutMs, err := strconv.ParseUint(params.Get("timeoutMs"), 10, 31)
	if err != nil || q.topic == nil || json.Unmarshal([]byte(params.Get("starts")), &starts) != nil {
		return undo, fmt.Errorf("%w: want topic, starts and timeoutMs", errBadQuery)
	}
	if !q.caller.May(access.Delete, access.Topic, q.topic.Name) {
		return undo, fmt.Errorf("%w: %s needs Delete on the topic", errDenied, q.caller.Principal)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeoutMs)*time.Millisecond)
	defer cancel()
	// DeleteRecords opens no window for a topic that is named like those of Kafka Streams, but this answer promises one.
	if err := watch.OpenRecoveryWindow(ctx, r.Meta, q.topic); err != nil {
		return undo, err
	}
	unsaved := r.Parts.Flusher.SaveBeforeTrim(ctx, q.topic, starts)
	undo, err = r.undo(ctx, q)
	undo.Unsaved = unsaved
	return undo, err
}

// withEmptyTopics returns the catalog's deleted topics, and those that were deleted before any upload.
func withEmptyTopics(tombstones []catalog.DeletedTopic, img *image.Image) []catalog.DeletedTopic {
	all, listed := slices.Clone(tombstones), map[cluster.TopicID]bool{}
	for _, d := range tombstones {
		listed[d.Topic] = true
	}
	for id, d := range img.DeletedTopics() {
		if d.EmptyPartitions > 0 && !listed[id] {
			all = append(all, catalog.DeletedTopic{Topic: id, Name: d.Name, DeletedMs: d.DeletedMs})
		}
	}
	return all
}

// undoableTopics lists the deleted topics that are within the store's recovery window, the last deleted first.
func (r *Reporter) undoableTopics(q Query, store report.Store) (all []report.UndoableTopic) {
	windowMs := cmp.Or(store.RecoveryWindowMs, r.recoveryWindowMs())
	if windowMs == nil || *windowMs == 0 || q.img.AttachedLocation() != "" {
		return nil
	}
	deleted := withEmptyTopics(r.Meta.Catalog().DeletedTopics(), q.img)
	slices.SortStableFunc(deleted, func(a, b catalog.DeletedTopic) int { return cmp.Compare(b.DeletedMs, a.DeletedMs) })
	namesakes := map[string]int{}
	for _, d := range deleted {
		namesakes[d.Name]++
	}
	for _, d := range deleted {
		u := report.UndoableTopic{ID: d.Topic.String(), UndoUntilMs: d.DeletedMs + *windowMs}
		if r.Now().UnixMilli() >= u.UndoUntilMs {
			break
		}
		if !q.hidesTopic(d.Name) {
			u.Topic = d.Name
			u.Command = "tier recover --topic " + d.Name
			if _, inUse := q.img.Topic(d.Name); inUse || namesakes[d.Name] > 1 { // the name may choose another topic
				u.Command = "tier recover --topic " + u.ID
			}
		}
		all = append(all, u)
	}
	return all
}
