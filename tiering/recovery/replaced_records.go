package recovery

import (
	"context"
	"fmt"
	"maps"
	"sync"

	"strandline/internal/cluster"
	"strandline/tiering/inventory"
)

// Restored brokers take writes until they notice the restore. The log and the store then have different records at the
// same offsets, and a recovery gives the store's precedence. This file reports that, and cuts such partitions (V10).

// disputedTail is the part of a leader's log that may differ from the store's later records.
type disputedTail struct {
	// from is the first offset that may differ. Nothing records where the log of the backup ended, so it may be too low.
	from cluster.Offset
	// logEnd is NoOffset if the leader has not answered.
	logEnd cluster.Offset
}

// agreedEnd returns the offset up to which a partition's log cannot differ from the store.
func agreedEnd(part *inventory.ScannedPartition) cluster.Offset {
	// A group that is lowered below the log start would follow auto.offset.reset, and could skip the whole log.
	return max(part.Summary.RemoteEnd, part.Summary.LogStart, part.Start)
}

// lastChangeMs returns when the store last took an object or a manifest of a partition. If the store is ahead, that was
// after the backup and before the restore.
func lastChangeMs(part *inventory.ScannedPartition) int64 {
	if part.Manifest == nil {
		return part.UploadedMs
	}
	return max(part.UploadedMs, part.Manifest.CreatedMs)
}

// partitionsThatMayBeDisputed returns the partitions to which a recovery adds records, and which may have taken writes.
func (s *storeScan) partitionsThatMayBeDisputed() map[cluster.TopicPartition]*inventory.ScannedPartition {
	if s.img.ForceAwaitsResume() { // the force has cut every partition, and no write precedes its comparison
		return nil
	}
	found := map[cluster.TopicPartition]*inventory.ScannedPartition{}
	for _, partitions := range s.topics {
		for _, part := range partitions {
			_, _, exists := s.img.Partition(part.TP)
			mayHaveLog := s.hasOwnLog(part.TP) || (exists && s.img.RestoreAwaitsRecovery())
			if mayHaveLog && part.Ahead && part.End > agreedEnd(part) {
				found[part.TP] = part
			}
		}
	}
	return found
}

// readDisputedTails fills in storeScan.disputed.
func (s *Service) readDisputedTails(ctx context.Context, j *job, v *storeScan) {
	suspects := v.partitionsThatMayBeDisputed()
	tails := map[cluster.TopicPartition]LogTail{}
	var mu sync.Mutex
	askEach(ctx, j, maps.Keys(suspects), func(ctx context.Context, tp cluster.TopicPartition) error {
		tail, err := s.cfg.LogTail(ctx, tp)
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		tails[tp] = tail
		return nil
	})
	v.disputed = map[cluster.TopicPartition]disputedTail{}
	for tp, part := range suspects {
		from := agreedEnd(part)
		switch tail, answered := tails[tp]; {
		case !answered && v.hasOwnLog(tp):
			v.disputed[tp] = disputedTail{from, cluster.NoOffset}
		case answered && tail.End > from && tail.WrittenMs > lastChangeMs(part):
			v.disputed[tp] = disputedTail{from, tail.End}
		}
	}
}

// planDisputedTails cuts a topic's partitions that have a disputed tail, and warns of them.
func (p *planner) planDisputedTails(t *foundTopic) {
	var ranges []string
	for n := range t.Partitions {
		tp := cluster.TopicPartition{Topic: t.ID, Partition: n}
		tail, disputed := p.disputed[tp]
		if !disputed {
			continue
		}
		p.counters.Cuts[tp] = tail.from
		// A cut needs an epoch above those of all commits, and the cluster may have used more epochs than the store shows.
		_, state, _ := p.img.Partition(tp)
		p.counters.LeaderEpochs[tp] = max(p.counters.LeaderEpochs[tp], state.LeaderEpoch+inventory.LeaderEpochGap)
		if tail.logEnd == cluster.NoOffset {
			ranges = append(ranges, fmt.Sprintf("%s-%d from offset %d (its leader cannot tell)", t.Name, n, tail.from))
		} else {
			ranges = append(ranges, fmt.Sprintf("%s-%d at offsets %d to %d", t.Name, n, tail.from, tail.logEnd-1))
		}
	}
	if len(ranges) == 0 {
		return
	}
	p.warn(newFinding("new-records-may-be-dropped", t.Name),
		"the recovery may drop acknowledged records that were written since the restore, because the store has others "+
			"in their place: %s. To keep them, copy them with `strandline consume` before the recovery. "+
			"Groups go back as far as the first of those offsets, so that they skip no record. "+
			"Stop their consumers before the recovery, or they keep their positions",
		listNames(ranges))
}
