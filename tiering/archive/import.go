package archive

import (
	"context"
	"errors"
	"fmt"

	"strandline/broker/partition"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// beginImport starts an import of this leader's log, up to the current log end offset. The catalog discards the
// partition's existing remote objects (A8).
func (a *Archiver) beginImport(ctx context.Context, t *partitionTask, r Replica, s uploadState) (more bool, err error) {
	base, err := r.BatchBase(s.summary.LogStart)
	if err != nil {
		return false, err
	}
	end, epoch, err := r.SealForImport()
	if errors.Is(err, partition.ErrNotLeader) || (err == nil && epoch != s.epoch) {
		return true, nil // the caller chooses the next action afresh
	}
	if err == nil {
		a.abandonIntents(ctx, t.tp, t.intents...)
		t.intents = nil
		err = a.submit(ctx, request.BeginImport{Partition: t.tp, LeaderEpoch: epoch, Base: base, End: end})
	}
	switch {
	case errors.Is(err, request.ErrFencedLeaderEpoch):
		return false, nil // the next leader begins its own import
	case err != nil:
		return false, fmt.Errorf("begin the import of the compacted log: %w", err)
	}
	a.cfg.Logger.Info("the import of a compacted log into the tier begins; it starts again if the leader changes",
		"topic", r.Topic(), "partition", t.tp.Partition, "from", base, "end_offset", end)
	return true, nil
}

// replaceBackup carries out actionReplaceBackup. The controller refuses unless every replica is in sync and whole.
func (a *Archiver) replaceBackup(ctx context.Context, r Replica, epoch cluster.LeaderEpoch) error {
	tp := r.TopicPartition()
	err := a.submit(
		ctx,
		request.ReplaceBackup{Partition: tp, LeaderEpoch: epoch, WholeLogs: a.cfg.WholeLogs(ctx, tp.Topic)},
	)
	if err != nil {
		return fmt.Errorf(
			"the store lacks tombstones that the log has removed, so the log must replace its backup: %w",
			err,
		)
	}
	a.cfg.Logger.Warn("the store lacks tombstones that the log has removed, so the whole log is uploaded again",
		"topic", r.Topic(), "partition", tp.Partition)
	return nil
}

// errLeaderLacksLogStart returns the error for an import that cannot begin because the leader lacks the start of the
// log. Importing anyway would lose records that another replica may still have.
func errLeaderLacksLogStart(s uploadState) error {
	return fmt.Errorf("the import of the compacted log waits, because this replica lacks the offsets %d to %d: "+
		"start any stopped replica, and elect one that has them; if none does, set retention.ms=-1, retention.bytes=-1 and "+
		"cleanup.policy=compact,delete, and delete the records below offset %d",
		s.summary.LogStart, s.localStart-1, s.localStart)
}
