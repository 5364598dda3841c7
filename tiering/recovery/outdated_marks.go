package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
)

// A deletion leaves a final manifest in the store, its mark. Disks from before the deletion bring the topic back, and
// the mark is then outdated (V6).

// lastSeenMs returns the time of the latest snapshot that has a topic. It returns 0 if there is none, or if a later one
// has the topic's deletion.
func (s *storeScan) lastSeenMs(id cluster.TopicID) int64 {
	isTopic := func(t backup.Topic) bool { return cluster.TopicID(t.ID) == id }
	for _, b := range s.backups {
		if b.Snapshot == nil {
			continue
		}
		if slices.ContainsFunc(b.Snapshot.Topics, isTopic) {
			return b.Snapshot.CreatedMs
		}
		if _, deleted := b.Snapshot.Deleted[backup.TopicID(id)]; deleted {
			break
		}
	}
	return 0
}

// planOutdatedMarks names the topics with outdated marks. A topic that needs nothing else stays online, and gets no
// hold.
func (p *planner) planOutdatedMarks() {
	for _, t := range p.marked {
		chosen := slices.Contains(p.topics, t)
		if !chosen && (t.existing == nil || (len(p.Names) > 0 && !p.isRequested(t))) {
			continue
		}
		p.warn(
			newFinding("deletion-was-undone", t.Name),
			"%s was deleted, and has returned since, as with restored disks; the recovery removes the store's mark of that deletion",
			t.Name,
		)
		if chosen {
			continue // restorePartition removes the marks
		}
		out := PlanTopic{Name: t.Name, ID: t.ID.String(), Action: Unmark}
		parts := p.storeScan.topics[t.ID]
		for _, n := range slices.Sorted(maps.Keys(parts)) {
			if part := parts[n]; part.Final != nil {
				p.unmarks = append(p.unmarks, part.TP)
				out.Partitions = append(out.Partitions,
					PlanPartition{Partition: n, Start: part.Summary.LogStart, End: part.Summary.RemoteEnd})
			}
		}
		p.plan.Topics = append(p.plan.Topics, out)
	}
}

// removeOutdatedMarks removes the marks of the topics that stay online.
func (s *Service) removeOutdatedMarks(ctx context.Context, j *job, p *planner) error {
	w := s.writer(j, p.owner)
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(inventory.ConcurrentPartitionsMax)
	for _, tp := range p.unmarks {
		work.Go(func() error {
			return s.changeManifests(ctx, j, func(ctx context.Context) error { return s.unmarkIfExists(ctx, w, tp) })
		})
	}
	if err := work.Wait(); err != nil {
		return fmt.Errorf("removing the mark of a deletion: %w", err)
	}
	return nil
}

// unmarkIfExists leaves the mark of a topic that was deleted after the plan, since the sweeper now relies on it.
func (s *Service) unmarkIfExists(ctx context.Context, w manifest.Writer, tp cluster.TopicPartition) error {
	if err := retry(ctx, alwaysRetriable, s.cfg.CatchUp); err != nil {
		return err
	}
	if _, exists := s.cfg.Metadata.Image().TopicByID(tp.Topic); !exists {
		return nil
	}
	return removeDeletionMarkerManifests(ctx, w, tp)
}
