package repair

import (
	"cmp"
	"fmt"
	"time"

	"strandline/broker/partition"
	"strandline/internal/backoff"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/location"
	"strandline/tiering/remotelog"
)

// replacement holds the failed attempts to replace one partition's backup.
type replacement struct {
	failures int
	due      time.Time
}

// replaceBackups has each whole log that this broker leads replace a backup that no repair can mend (M7).
func (r *Repairer) replaceBackups() {
	attempts := map[cluster.TopicPartition]replacement{}
	for _, o := range r.cfg.Remote.DamagedOrMissing() {
		if _, seen := attempts[o.Partition]; seen || !r.isBeyondRepair(o.Segment) || r.ctx.Err() != nil {
			continue
		}
		p, hosted := r.cfg.Replica(o.Partition)
		if !hosted {
			continue
		}
		if _, leading := p.Leading(); leading && p.HasWholeLog() {
			attempts[o.Partition] = r.attemptReplacement(p, o, r.replacements[o.Partition])
		}
	}
	r.replacements = attempts
}

// isBeyondRepair reports whether this broker cannot upload a segment's object again, as after a compaction of either.
func (r *Repairer) isBeyondRepair(s catalog.Segment) bool {
	if t := r.tasks[s.ID]; t != nil {
		return t.failures > 0 && !t.blocks
	}
	return s.State == catalog.Live && !s.Repairable()
}

func (r *Repairer) attemptReplacement(p *partition.Partition, o remotelog.BadObject, last replacement) replacement {
	if time.Now().Before(last.due) {
		return last
	}
	err := r.replaceBackup(p, o)
	if err == nil || r.ctx.Err() != nil {
		return replacement{}
	}
	if last.failures == 0 {
		r.cfg.Logger.Warn("a backup with a bad object is not replaced yet; the whole log serves the reads",
			"topic", p.Topic(), "partition", o.Partition.Partition, "key", o.Key, "error", err)
	}
	longest := backoffMax + time.Duration(p.LocalBytes()/retryBytesPerSecond)*time.Second
	return replacement{last.failures + 1, time.Now().Add(backoff.Pause(last.failures, repairPollInterval, longest))}
}

// replaceBackup returns nil once the import is due, or the object has proved intact.
func (r *Repairer) replaceBackup(p *partition.Partition, o remotelog.BadObject) error {
	epoch, _ := p.Leading()
	_, err := r.cfg.Ownership.Check(r.ctx)
	if err = cmp.Or(err, p.CheckWritable(), r.cfg.Permit().Err()); err != nil {
		return err
	}
	if _, err := r.requireWholeLogs(o.Partition); err != nil { // before the costly checks
		return err
	}
	if bad, err := r.verifier.ConfirmFinding(r.ctx, o.Finding()); !bad {
		return err
	}
	if err := r.sweeper.CheckCatalog(r.ctx, o.Partition, epoch); err != nil {
		return err
	}
	if err := r.cfg.Checker.MayRepair(
		r.ctx,
		location.Object{Key: o.Key, Bytes: o.Segment.Object.ObjectBytes},
	); err != nil {
		return err
	}
	if err := r.verifyLog(p); err != nil {
		return err
	}
	logs, err := r.requireWholeLogs(o.Partition)
	if err != nil {
		return err
	}
	if err := r.submit(request.ReplaceBackup{Partition: o.Partition, LeaderEpoch: epoch, WholeLogs: logs}); err != nil {
		return err
	}
	r.cfg.Logger.Warn("the backup has a bad object, so the whole log is uploaded again",
		"topic", p.Topic(), "partition", o.Partition.Partition, "key", o.Key)
	return nil
}

// requireWholeLogs returns the answers of a partition's replicas, if the controller would accept them.
func (r *Repairer) requireWholeLogs(tp cluster.TopicPartition) (request.WholeLogs, error) {
	logs := r.cfg.WholeLogs(r.ctx, tp.Topic)
	_, state, exists := r.cfg.Image().Partition(tp)
	if !exists {
		return nil, request.ErrUnknownTopicID
	}
	if id, found := logs.Lacking(tp, state.Replicas, state.ISR); found {
		return nil, fmt.Errorf("the replica on broker %d is out of sync, did not answer or has no whole log; "+
			"start that broker, or move its replica to another one", id)
	}
	return logs, nil
}

// verifyLog reads the log. An import would stop at a bad block, when the objects can no longer stand in for it.
func (r *Repairer) verifyLog(p *partition.Partition) error {
	for next, end := cluster.Offset(0), p.LogEndOffset(); next < end; {
		at, err := p.CheckCopy(partition.CopyCheck{Verify: true, Next: next})
		if err = cmp.Or(err, r.ctx.Err()); err != nil {
			return err
		}
		if at.Next <= next {
			return fmt.Errorf("the log now ends at offset %d", at.End)
		}
		next = at.Next
	}
	return nil
}
