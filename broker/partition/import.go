package partition

import "strandline/internal/cluster"

// CompactedBelow returns the end of the offsets that local compaction may have changed,
// on this replica or, as far as it knows, on another. A tier must take those offsets from
// a single replica, in an import.
func (p *Partition) CompactedBelow() cluster.Offset {
	return max(p.log.CompactedBelow(), min(cluster.Offset(p.compactedUntil.Load()), p.log.EndOffset()))
}

// SealForImport seals the active segment. It returns the log end offset and the leader
// epoch of an import. No rewrite that began before the topic was tiered ends after it (P15).
func (p *Partition) SealForImport() (cluster.Offset, cluster.LeaderEpoch, error) {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	r, err := p.requireLeader(cluster.NoLeaderEpoch)
	if err != nil {
		return cluster.NoOffset, cluster.NoLeaderEpoch, err
	}
	return p.log.EndOffset(), r.LeaderEpoch, p.afterRoll(p.log.Roll())
}

func (p *Partition) importing() bool {
	return p.cfg.Remote != nil && p.cfg.Remote.Importing(p.cfg.TopicPartition)
}

// offerImport wakes the archiver if this leader may have to upload a locally compacted log.
func (p *Partition) offerImport() {
	if p.cfg.OnOffer == nil || !p.role.Load().leading || !p.settings.Load().Tiered {
		return
	}
	if p.settings.Load().TierCompacted || p.importing() || p.CompactedBelow() > p.remoteEnd() {
		p.cfg.OnOffer()
	}
}

// mayImport reports whether the log is whole and may lack tombstones that the tier does
// not have yet. It cannot continue another replica's objects, which may hold the deleted
// values. So it stays whole and is imported if this replica is elected (P15).
func (p *Partition) mayImport() bool {
	return p.log.CompactedTombstonesBelow() > p.remoteEnd() && p.log.LocalStartOffset() <= p.catalogStart()
}

// TrimBelowFloor seals and removes the segments that start below the floor (P16). They
// may hold values that the tier has erased. It takes no lock if there is nothing to do.
func (p *Partition) TrimBelowFloor() (removed int, bytes int64, err error) {
	floor, log := p.tierOnlyBelow(), p.log.log.Load()
	if floor <= log.SegmentBase(0) || p.checkOnline() != nil {
		return 0, 0, nil
	}
	if p.log.ActiveBase() < min(floor, p.log.EndOffset()) {
		err = p.Roll() // without room for a new segment, the sealed ones must still go
	}
	// The producer snapshot at the new local start must be durable first.
	bound, below := min(p.trimBound(), log.SyncedSealedEnd()), cluster.NoOffset
	for _, s := range p.log.Segments() {
		if s.Sealed && s.Base < floor && s.Next <= bound {
			below = s.Next
		}
	}
	if below == cluster.NoOffset {
		return 0, 0, err
	}
	return p.TrimLocal(below)
}
