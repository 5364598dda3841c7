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

// A lone broker skips this many leader epochs. The number is random, because the other history may have skipped too.
// It stays well below cluster.LeaderEpochGap, by which a recovery must pass the epochs that the store never saw.
const (
	skippedEpochsMin = cluster.LeaderEpochGap / 10
	skippedEpochsMax = cluster.LeaderEpochGap / 2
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
	begins := hasTopics && !earlier && !g.active.Load() && !g.cfg.Check.state.get().Answered
	g.unchecked.Store(earlier || begins)
	if begins || g.cfg.Check.FoundDiskCopy() { // the copy's original goes on writing
		if err := g.skipLeaderEpochs(ctx); err != nil {
			g.cfg.Logger.Warn("the leader epochs could not be raised", "err", err)
		}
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
func (g *Guard) skipLeaderEpochs(ctx context.Context) error {
	img := g.cfg.Metadata.Image()
	if img.Clustered() {
		return nil
	}
	skipped := skippedEpochsMin + rand.N[cluster.LeaderEpoch](skippedEpochsMax-skippedEpochsMin)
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
	_, err := g.cfg.Metadata.Submit(ctx, request.RaiseCounters{LeaderEpochs: epochs})
	return err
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
