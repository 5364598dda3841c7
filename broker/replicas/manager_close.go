package replicas

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"strandline/broker/storage/logdir"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// closeTimePerReplica is the shutdown time reserved per replica for closing its log unsynced and writing checkpoints.
const closeTimePerReplica = 40 * time.Microsecond

// closeTimeForOthers is the end of a shutdown that indexes and snapshots leave to the parts which close after the logs.
const closeTimeForOthers = time.Second

// Close stops applying metadata, syncs and closes every log, writes the checkpoints, and unlocks the log directories. A
// directory in which every step succeeded gets its clean-shutdown file (M3). Records are synced first. Shortly before
// ctx ends, the remaining logs close without writing their indexes and producer snapshots, which the next start
// rebuilds. That start scans every log only if records were left unsynced or ctx was cancelled. Close is idempotent.
func (m *Manager) Close(ctx context.Context) error {
	m.closeOnce.Do(func() { m.closeErr = m.close(ctx) })
	return m.closeErr
}

func (m *Manager) close(ctx context.Context) error {
	m.cancel()
	for _, cancel := range m.unsub {
		cancel()
	}
	m.workers.Wait()
	m.Moves.wait()
	m.applying.Lock()
	defer m.applying.Unlock()
	clean := m.closeLogs(ctx)
	var err error
	for _, d := range m.dirs {
		if !clean[d] || !m.started || d.offlineErr() != nil {
			err = errors.Join(err, fmt.Errorf("log directory %s: stopped unclean", d.Path))
			continue
		}
		err = errors.Join(err, m.markCleanShutdown(d))
	}
	return errors.Join(err, m.handles.Close(), m.cfg.Dirs.Close())
}

// closeLogs closes every log and says which directories are clean.
func (m *Manager) closeLogs(ctx context.Context) map[*dir]bool {
	clean := map[*dir]bool{}
	for _, d := range m.dirs {
		clean[d] = true
	}
	var all []*replica
	for _, r := range m.hosted.all() {
		all = append(all, r)
	}
	for _, f := range m.unknown { // these logs were never opened, so they keep their earlier clean state
		clean[f.dir] = clean[f.dir] && f.dir.Clean
	}
	abandoned := errors.Is(ctx.Err(), context.Canceled)
	ctx, cancel := endingEarlier(ctx, time.Duration(len(all))*closeTimePerReplica)
	defer cancel()
	parallel(len(all), concurrentLogClosesMax, func(i int) {
		if p := all[i].p; p != nil && ctx.Err() == nil && !p.Synced() {
			p.FlushForClose()
		}
	})
	ctx, cancel = endingEarlier(ctx, closeTimeForOthers)
	defer cancel()
	var mu sync.Mutex
	parallel(len(all), concurrentLogClosesMax, func(i int) {
		r := all[i]
		ok := false
		if r.p != nil {
			orderly := ctx.Err() == nil && r.dir.offlineErr() == nil
			online := r.p.LogState().Offline == nil
			err := r.p.Close(orderly)
			// A log that was closed in a hurry counts as clean only if it was online and all its records are synced (M3). The
			// next start does not recover the logs of a clean directory.
			ok = err == nil && (orderly || (!abandoned && online && r.p.Synced()))
			if !abandoned && r.dir.offlineErr() == nil && (r.filesChanged() || segment.IsFileChanged(err)) {
				_, unrecorded := m.checkpointDataLoss(r) // the next start finds the damage in this log alone
				ok = unrecorded == nil && r.p.Synced()
			}
			if err != nil {
				m.cfg.Logger.Warn("log did not close cleanly", "partition", r.Key.String(), "err", err)
			}
		}
		if !ok {
			mu.Lock()
			clean[r.dir] = false
			mu.Unlock()
		}
	})
	return clean
}

// endingEarlier returns a context that ends by reserve before the deadline of ctx, but keeps half of the time left.
func endingEarlier(ctx context.Context, reserve time.Duration) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return context.WithCancel(ctx)
	}
	return context.WithDeadline(ctx, deadline.Add(-min(reserve, time.Until(deadline)/2)))
}

// markCleanShutdown writes a directory's checkpoints and then its clean-shutdown file.
func (m *Manager) markCleanShutdown(d *dir) error {
	for _, r := range m.hosted.all() {
		if r.dir == d {
			m.raiseCheckpoint(recoveryPoints, r)
			m.raiseCheckpoint(logStarts, r)
			m.raiseCheckpoint(highWatermarks, r)
		}
	}
	if !m.copiesRenewed {
		d.Starts.MarkDirty()
		d.Recovery.MarkDirty()
	}
	for _, file := range d.Checkpoints() {
		if err := file.WriteChanges(); err != nil {
			return fmt.Errorf("log directory %s: %w", d.Path, err)
		}
	}
	if err := logdir.WriteCleanStop(d.ballast, d.Path, cluster.BrokerEpoch(m.epoch.Load())); err != nil {
		return fmt.Errorf("log directory %s: %w", d.Path, err)
	}
	return nil
}
