package recovery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"

	"strandline/internal/cluster"
	"strandline/tiering/journalobject"
)

// After a restore, the cluster's logs may have other records in the place of the journal's. So the journal from before
// stays unused, and `tier resume` lets it be deleted. This file names what that gives up (V13).

// giveUpJournal adds a loss for restored disks, and otherwise a warning. Whoever forces a quorum has accepted a loss
// already, and the disks that survived usually have more than the journal.
func (p *planner) giveUpJournal(format string, args ...any) {
	f := newFinding("journal-is-unused")
	if p.img.RestoreAwaitsRecovery() && !p.img.ForceAwaitsResume() {
		p.addLoss(f, format, args...)
		return
	}
	p.warn(f, format, args...)
}

// reportUnusedJournal names the journal from before a restore, unless the restored disks have all its records.
func (s *Service) reportUnusedJournal(ctx context.Context, j *job, p *planner, listed []journalobject.Object) {
	var earlier []journalobject.Object
	var newestMs int64
	for _, o := range listed {
		if series := o.Name.Series; series.Generation == p.owner.Generation && series.Restores < p.img.RestoreNumber() {
			earlier = append(earlier, o)
			newestMs = max(newestMs, o.Name.CutMs)
		}
	}
	if len(earlier) == 0 || !p.img.RestoreAwaitsRecovery() {
		return
	}
	const remedy = "To get them, stop this cluster before --execute, and recover into an empty one instead"
	if p.img.ForceAwaitsResume() {
		p.giveUpJournal("the journal stays unused for the topics that this cluster has. It has records up to %s, and "+
			"those that the disks and the segment objects lack do not return. "+remedy, timeText(newestMs))
		return
	}
	last, err := s.readLastPieces(ctx, j, p, earlier)
	if err != nil {
		p.giveUpJournal("the journal stays unused, and it cannot be read: %v", err)
		return
	}
	if lacking := s.findLackingLogs(ctx, j, p, last); len(lacking) > 0 {
		p.giveUpJournal("restored disks cannot use the journal. It has records up to %s that the disks and the segment "+
			"objects lack, in %s. "+remedy, timeText(newestMs), listNames(lacking))
	}
}

// readLastPieces returns the last piece of each partition whose records in the journal the plan does not bring back.
func (s *Service) readLastPieces(
	ctx context.Context, j *job, p *planner, objects []journalobject.Object,
) (map[cluster.TopicPartition]journalobject.Entry, error) {
	last := map[cluster.TopicPartition]journalobject.Entry{}
	// The error of a damaged object is ignored, because no recovery could use its records.
	note := func(_ journalobject.Object, pieces []journalobject.Piece, _ error) error {
		for _, piece := range pieces {
			before := last[piece.Partition]
			if cmp.Or(cmp.Compare(piece.Epoch, before.Epoch), cmp.Compare(piece.End, before.End)) > 0 {
				last[piece.Partition] = piece.Entry
			}
		}
		return nil
	}
	err := journalobject.ReadEach(ctx, s.writer(j, p.owner).Store, objects, note)
	maps.DeleteFunc(last, func(tp cluster.TopicPartition, e journalobject.Entry) bool {
		part := p.storeScan.topics[tp.Topic][tp.Partition]
		return part != nil && e.End <= max(part.End, agreedEnd(part))
	})
	return last, err
}

// findLackingLogs names the partitions whose logs lack their last piece. A leader that does not answer may lack it.
func (s *Service) findLackingLogs(
	ctx context.Context, j *job, p *planner, last map[cluster.TopicPartition]journalobject.Entry,
) (names []string) {
	var mu sync.Mutex
	kept := map[cluster.TopicPartition]bool{}
	askEach(ctx, j, maps.Keys(last), func(ctx context.Context, tp cluster.TopicPartition) error {
		if _, _, exists := p.img.Partition(tp); !exists {
			return nil
		}
		tail, err := s.cfg.LogTail(ctx, TailQuery{tp, last[tp].End})
		mu.Lock()
		defer mu.Unlock()
		kept[tp] = err == nil && tail.End >= last[tp].End && (tail.Epoch == nil || *tail.Epoch == last[tp].Epoch)
		return err
	})
	for tp := range last {
		topic := "the topic with id " + tp.Topic.String()
		if t, exists := p.img.TopicByID(tp.Topic); exists {
			topic = fmt.Sprintf("%s-%d", t.Name, tp.Partition)
		}
		if !kept[tp] {
			names = append(names, topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
