package partition

import (
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/longestlog"
)

// DescribeForElection describes the log of a leaderless partition, and starts to raise its log start offset if q asks
// for that. It returns false until the replica has the role that q names. The caller checks for lost segments.
func (p *Partition) DescribeForElection(q longestlog.Question) (longestlog.Log, bool) {
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	// A replica that follows, leads or is about to lead may still change its log. The controller would then choose by an
	// outdated answer.
	if r := p.role.Load(); r.LeaderEpoch != q.LeaderEpoch || r.Leader != cluster.NoBroker || r.elected {
		return longestlog.Log{}, false
	}
	log := longestlog.Log{
		Known:           true,
		Start:           p.log.StartOffset(),
		End:             p.log.EndOffset(),
		TombstonesBelow: p.log.CompactedTombstonesBelow(),
	}
	epochs := p.log.raw().Epochs().Range(log.Start, log.End).Entries()
	for _, e := range epochs[max(0, len(epochs)-longestlog.EpochsMax):] {
		log.Epochs = append(log.Epochs, longestlog.Epoch(e))
	}
	if log.Start < q.LogStart && q.LogStart <= log.End {
		p.requestLogStart(q.LogStart)
	}
	return log, true
}

// becomeLeader makes this replica the leader under a new epoch.
func (p *Partition) becomeLeader(elected *role, state RemoteState) error {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	// The tier was read without a lock. If the role has changed since, this election is over and must not replace the
	// newer role.
	if err := p.checkOnline(); err != nil || p.role.Load() != elected {
		return err
	}
	l := elected.Leadership
	l.Leader = p.cfg.Self
	if end := p.log.EndOffset(); p.log.CompactedTombstonesBelow() > end { // elected while still copying a compacted log
		if err := p.handleLogError(p.log.raw().SetCompactedTombstonesBelow(end)); err != nil {
			return err
		}
	}
	if err := p.dropMissingBasis(); err != nil {
		return err
	}
	// Align before the epoch is recorded. A reset replaces the list of epochs, and moves the log end at which the new
	// epoch starts.
	if err := p.alignWithTier(state); err != nil {
		return err
	}
	p.logMissingOffsets()
	p.checks.dropVerifications() // another leader may have written markers
	// Record the leader epoch before serving under it (P3).
	p.log.AssignEpoch(l.LeaderEpoch)
	if err := p.endOrphanedTxns(state, l); err != nil {
		return err
	}
	p.hasLed = true
	p.setRole(&role{Leadership: l, leading: true, epochStart: p.log.EndOffset(), firstEpoch: l.LeaderEpoch}, true)
	if syncsEveryAppend(p.settings.Load()) && p.log.FlushedOffset() < p.log.EndOffset() {
		p.FlushSoon()
	}
	if len(l.Replicas) > 1 {
		p.offerSealedAgain() // the previous leader may have left segments to upload
	}
	p.offerCompactedLogForUpload()
	return nil
}

// becomeAttachedLeader is becomeLeader for an attached replica. It reads no object and writes no marker.
func (p *Partition) becomeAttachedLeader(elected *role) error {
	p.followCatalog() // the catalog has all that an earlier leader has served
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	if err := p.checkOnline(); err != nil || p.role.Load() != elected {
		return err
	}
	l := elected.Leadership
	l.Leader = p.cfg.Self
	p.hasLed = true
	p.setRole(&role{Leadership: l, leading: true, firstEpoch: l.LeaderEpoch}, true)
	return nil
}

// dropMissingBasis makes a new leader's log the history as it stands; structure and writeMu are held.
func (p *Partition) dropMissingBasis() error {
	log := p.log.raw()
	if log.CompactionBasis().End <= log.EndOffset() {
		return nil
	}
	return p.handleLogError(log.SetCompactionBasis(log.BasisAt(log.EndOffset())))
}

// endOrphanedTxns has a new leader write the markers that no coordinator will send; writeMu is held. There are two
// cases:
//
//   - The log was restarted at RemoteEndOffset. The transactions that are open there ended before the upload (I6).
//   - The topic was a mirror topic, and some of the source's markers were not copied (P20).
//
// A transaction that began in the remote tier gets the outcome that the last object records. Any other is aborted.
func (p *Partition) endOrphanedTxns(state RemoteState, l Leadership) error {
	if l.Mirror {
		return nil // the markers come from the source (P19)
	}
	restarted := state.End == p.log.EndOffset()
	for _, t := range p.log.Producers().OpenTxns() {
		if !restarted && !t.Mirrored() {
			continue
		}
		m := Marker{
			ProducerID:       t.ProducerID,
			ProducerEpoch:    t.ProducerEpoch,
			CoordinatorEpoch: max(t.CoordinatorEpoch, 0),
			Commit:           state.committed(t),
		}
		b := recordbatch.Batch(m.Request(p.cfg.Now().UnixMilli()).Records)
		b.SetBaseOffset(p.log.EndOffset())
		b.SetPartitionLeaderEpoch(l.LeaderEpoch)
		if _, err := p.log.Append(b); err != nil {
			return p.handleLogError(err)
		}
		message := "a transaction's marker was lost with the local log and is written again; its records after the tier's end are lost too"
		if t.Mirrored() {
			message = "a mirrored transaction is ended, because its marker was not copied before the failover"
		}
		p.cfg.Logger.Warn(message, "partition", p.name, "producer_id", t.ProducerID, "commit", m.Commit)
		p.FlushSoon()
	}
	return nil
}
