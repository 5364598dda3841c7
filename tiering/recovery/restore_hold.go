package recovery

import (
	"context"
	"errors"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

const (
	// localDeletionWaitMax is how long untiered topics and local copies wait for the RestoreCheck. Without a bound, a
	// store that is down would fill the disks.
	localDeletionWaitMax = time.Minute
	// restoreWarningInterval is how often the log repeats that the controller has not recorded a restore.
	restoreWarningInterval = time.Minute

	causeRestoredDisks    = "the cluster runs on restored disks"
	unmarkedRestoreRemedy = "start all voters, and upgrade those of an earlier release"
)

var errRestoreUnmarked = errors.New("uploads and deletions wait until the controller records a restore of the disks; " +
	unmarkedRestoreRemedy)

// actOnRestoreCheck carries the answer of the RestoreCheck out, and then lets the broker claim the store (V16). It does
// nothing before the answer and after its first success.
func (g *Guard) actOnRestoreCheck(ctx context.Context) {
	check := g.cfg.Check
	if !isClosed(check.answered) || isClosed(g.settled) {
		return
	}
	img := g.cfg.Metadata.Image()
	foundElsewhere := img.Clustered() && img.RestoreAwaitsRecovery()
	if !g.active.Load() && (foundElsewhere || (check.foundRestore() && !g.cfg.RepairIsFinal)) {
		if err := g.blockWritesUntilStoreCompared(causeRestoredDisks); err != nil {
			g.cfg.Logger.Warn("the pending comparison with the object store could not be recorded", "err", err)
		}
	}
	if check.foundRestore() && !g.markRestore(ctx, check.finding) {
		return
	}
	close(g.settled)
}

// markRestore has the controller hold all topics, and reports whether this broker's metadata shows that.
func (g *Guard) markRestore(ctx context.Context, f restoreFinding) bool {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	_, err := g.cfg.Metadata.Submit(ctx, request.MarkRestore{
		Number:        f.number,
		Stage:         request.RestoreNoticed,
		SkipSchemaIDs: g.cfg.ReservedSchemaIDs,
	})
	if err == nil {
		err = g.cfg.CatchUp(ctx)
	}
	if err == nil {
		g.cfg.Check.removeFinding()
		g.cfg.Logger.Warn("the disks were restored from a backup; retention and compaction of all topics are paused",
			"cause", f.cause, "remedy", "run `strandline tier recover --execute`, and then `strandline tier resume`")
	} else if time.Since(g.warned) >= restoreWarningInterval {
		g.warned = time.Now()
		g.cfg.Logger.Warn("the disks were restored from a backup; uploads and deletions wait for the controller",
			"cause", f.cause, "err", err, "remedy", unmarkedRestoreRemedy)
	}
	return err == nil
}

// restoreIsUnmarked reports whether this broker has found a restore that the metadata does not show yet.
func (g *Guard) restoreIsUnmarked() bool { return !isClosed(g.settled) && g.cfg.Check.foundRestore() }

// AwaitRestoreCheck returns once the disks are known to be current, or the metadata records their restore. It fails
// if the store is not mounted by then.
func (g *Guard) AwaitRestoreCheck(ctx context.Context) error {
	select {
	case <-g.settled:
		return g.cfg.Check.Unmounted()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// KeepsLocalSegments reports whether local retention must wait for the RestoreCheck.
func (g *Guard) KeepsLocalSegments() bool {
	return !isClosed(g.settled) && time.Since(g.started) < localDeletionWaitMax
}

// KeepsRecords reports whether a topic's retention and compaction must wait, because its configs may be a backup's.
// It covers the topic's hold too, which reaches the settings of the replicas only a moment after the answer.
func (g *Guard) KeepsRecords(id cluster.TopicID) bool {
	settled := isClosed(g.settled) // read first: from then on the image has the holds
	img := g.cfg.Metadata.Image()
	t, exists := img.TopicByID(id)
	switch {
	case !exists || cluster.IsCoordinatorTopic(t.Name):
		return false
	case settled:
		return t.Hold != cluster.NoHold && img.RestoreAwaitsResume()
	}
	return t.Tiered || time.Since(g.started) < localDeletionWaitMax || g.cfg.Check.foundRestore()
}
