package restoreddisks

import (
	"context"
	"math/rand/v2"
	"path"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/request"
)

// A broker takes writes while its store is down. If its disks turn out to be restored, the store may have other
// records at those offsets. This file lets `tier recover` and the leader tell the two histories apart (D3).

// writesUncheckedFile is in metadata.log.dir while the logs may have such writes; see FORMAT.md.
const writesUncheckedFile = "writes-unchecked"

// A lone broker skips a number of leader epochs from this minimum to five times that. The number is random, because the
// other history may have skipped too. The sum over an outage must stay below cluster.LeaderEpochGap, by which a recovery
// passes the epochs that the store never saw. So the later starts of one outage skip few.
const (
	skippedEpochsMin      = cluster.LeaderEpochGap / 10
	laterSkippedEpochsMin = skippedEpochsMin / 25
)

func (g *Guard) writesUncheckedPath() string {
	return path.Join(g.cfg.Files.MetadataDir, writesUncheckedFile)
}

// WritesAreChecked reports whether the store was compared with this broker's disks before, or after, all its writes.
func (g *Guard) WritesAreChecked() bool { return !g.unchecked.Load() }

// prepareUncheckedWrites must run before the logs are opened. A failure does not stop the start, which needs no store.
func (g *Guard) prepareUncheckedWrites(ctx context.Context) {
	_, err := g.cfg.Files.FS.Stat(g.writesUncheckedPath())
	earlier := err == nil
	hasTopics := g.cfg.Metadata.Image().TopicCount() > 0
	writesBlindly := hasTopics && !g.active.Load() && !g.cfg.Check.state.get().Answered
	begins := writesBlindly && !earlier
	g.unchecked.Store(earlier || begins)
	switch {
	case begins, g.cfg.Check.FoundDiskCopy(): // the copy's original goes on writing
		g.skipLeaderEpochs(ctx, skippedEpochsMin)
	case writesBlindly: // the disks may be a backup from that outage
		g.skipLeaderEpochs(ctx, laterSkippedEpochsMin)
	}
	if begins {
		if err := disk.WriteFileAtomic(g.cfg.Files.Ballast, g.writesUncheckedPath(), nil); err != nil {
			g.cfg.Logger.Warn("the start without the object store could not be recorded", "err", err)
		}
	}
	g.endUncheckedWrites()
}

// skipLeaderEpochs moves a lone broker to leader epochs that another run from the same disks has not used. Each start
// otherwise takes the next one. In a cluster, the partitions of a starting broker have other leaders.
func (g *Guard) skipLeaderEpochs(ctx context.Context, least cluster.LeaderEpoch) {
	img := g.cfg.Metadata.Image()
	if img.Clustered() {
		return
	}
	skipped := least + rand.N(4*least)
	epochs := map[cluster.TopicPartition]cluster.LeaderEpoch{}
	for t := range img.Topics() {
		if cluster.IsCoordinatorTopic(t.Name) { // any other may be tiered in the other history
			continue
		}
		for n, p := range t.Partitions {
			epochs[cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}] = p.LeaderEpoch + skipped
		}
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if _, err := g.cfg.Metadata.Submit(ctx, request.RaiseCounters{LeaderEpochs: epochs}); err != nil {
		g.cfg.Logger.Warn("the leader epochs could not be raised", "err", err)
	}
}

// endUncheckedWrites removes writesUncheckedFile once no partition's store can be ahead.
func (g *Guard) endUncheckedWrites() {
	if !g.unchecked.Load() || !g.cfg.Check.state.get().Settled {
		return
	}
	if g.restoreIsNew(g.cfg.Metadata.Image()) || g.active.Load() {
		return
	}
	g.unchecked.Store(false)
	if err := g.cfg.Files.FS.Remove(g.writesUncheckedPath()); err != nil {
		g.cfg.Logger.Debug("the next start removes a file that has no further use", "err", err)
	}
}
