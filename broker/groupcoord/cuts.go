package groupcoord

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"strandline/broker/group"
	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

const (
	// cutWaitPerRequest is how long an OffsetFetch waits for a cut, before the client is told to ask again.
	cutWaitPerRequest = 2 * time.Second
	// cutWaitMax bounds each cutWait. Consumers fetch all their offsets together, so a partition that stays offline
	// would otherwise stop the others too.
	cutWaitMax = 30 * time.Second
	// electionWaitAfterStart is how long after its own start a coordinator awaits elections. All machines may have lost
	// power, and the others are then about to return.
	electionWaitAfterStart = 30 * time.Second
	// cutWarningInterval is the least time between two equal warnings about a group.
	cutWarningInterval = time.Minute
	cutWarningsMax     = 1000 // in that time, for all groups
)

// withNextEpochs returns a copy of the partitions in which NextEpoch is set. A restored offset may bring its own.
func withNextEpochs(img *image.Image, partitions []group.CommitPartition) []group.CommitPartition {
	partitions = slices.Clone(partitions)
	for i, c := range partitions {
		if _, p := findPartition(img, c.Topic, c.Partition); p != nil && c.NextEpoch == 0 {
			partitions[i].NextEpoch = p.LeaderEpoch + 1
		}
	}
	return partitions
}

// findPartition returns a nil partition if there is none.
func findPartition(img *image.Image, topic string, index int32) (cluster.TopicPartition, *image.Partition) {
	t, ok := img.Topic(topic)
	if !ok || index < 0 || int(index) >= len(t.Partitions) {
		return cluster.TopicPartition{}, nil
	}
	return cluster.TopicPartition{Topic: t.ID, Partition: index}, t.Partitions[index]
}

// afterKnownCuts returns a stored offset as the cuts that are known so far leave it (G8).
func (g *Groups) afterKnownCuts(img *image.Image, groupID string, o group.StoredOffset) group.StoredOffset {
	tp, p := findPartition(img, o.Topic, o.Partition)
	if p != nil && o.MatchesTopic(tp.Topic) {
		o, _ = g.afterCuts(groupID, o, img.Cuts(tp), false)
	}
	return o
}

// afterCuts is CommittedOffset.AfterCuts with a warning.
func (g *Groups) afterCuts(
	groupID string, o group.StoredOffset, cuts cluster.Cuts, awaited bool,
) (_ group.StoredOffset, final bool) {
	committed := o.Offset
	o.CommittedOffset, final = o.AfterCuts(cuts, awaited)
	if o.Offset < committed {
		g.warnOfCut(
			"a group's committed offset is beyond the records that survived a crash or an unclean election, so the group resumes at the cut",
			groupID,
			o,
			"committed_offset",
			committed,
			"cut_offset",
			o.Offset,
		)
	}
	return o, final
}

func (g *Groups) warnOfCut(message, groupID string, o group.StoredOffset, details ...any) {
	if g.cutWarnings.Allow(message+o.Topic+" "+groupID, cutWarningInterval) {
		g.cfg.Logger.With("group", groupID, "topic", o.Topic, "partition", o.Partition).Warn(message, details...)
	}
}

// toFetchedOffset answers for one offset, with ErrCutUnknown while it waits for a cut. Only a request that names the
// partition waits for an election: tools ask for all offsets, and must work while a partition is offline.
func (g *Groups) toFetchedOffset(groupID string, o group.StoredOffset, named bool) group.FetchedOffset {
	img := g.cfg.Watch.Image()
	tp, p := findPartition(img, o.Topic, o.Partition)
	final := true
	if p != nil {
		o, final = g.afterCuts(groupID, o, img.Cuts(tp), named && img.MayAwaitCut(p))
	}
	if !final {
		waited, waits := g.cutWaits.check(img, tp, p, o.CommittedOffset)
		switch {
		case !waits:
			g.warnOfCut(
				"a group gets its offset although no leader has said which records survived; restart its consumers when the partition is back, or they may skip records",
				groupID,
				o,
			)
		case waited >= cutWaitPerRequest:
			g.warnOfCut(
				"a group waits for its offset until a leader says which records survived; see `strandline cluster status`",
				groupID,
				o,
				"at_most",
				cutWaitMax,
			)
		}
		if waits {
			return group.NothingCommitted(o.PartitionName, group.ErrCutUnknown)
		}
	}
	return group.FetchedOffset{
		PartitionName: o.PartitionName,
		Offset:        o.Offset,
		LeaderEpoch:   o.LeaderEpoch,
		Metadata:      o.Metadata,
	}
}

// FetchOffsets implements broker/api's Groups. It reads the view, which holds all acknowledged commits, and waits
// neither for the shard nor for another broker, unless a cut is not known yet or a topic has just grown.
// The group id may be "".
func (g *Groups) FetchOffsets(
	ctx context.Context, groupID string, req group.OffsetFetchRequest,
) (group.OffsetFetchResponse, error) {
	err := g.commitStartOffsets(ctx, groupID, func(added growth) bool {
		return req.All || slices.ContainsFunc(req.Partitions, func(p group.FetchPartition) bool {
			return added.Adds(group.PartitionName{Topic: p.Topic, Partition: p.Partition})
		})
	})
	if err != nil {
		return group.OffsetFetchResponse{}, err
	}
	deadline := time.Now().Add(cutWaitPerRequest)
	for attempt := 0; ; attempt++ {
		resp, err := g.readOffsets(groupID, req)
		pause := backoff.Pause(attempt, 5*time.Millisecond, time.Second/4)
		if !resp.AwaitsCut() || time.Now().After(deadline) || !chans.Sleep(ctx, pause) {
			return resp, err
		}
	}
}

// MarkStarted begins electionWaitAfterStart. Call it once the broker may lead, since opening its logs can take long.
func (g *Groups) MarkStarted() {
	g.cutWaits.mu.Lock()
	defer g.cutWaits.mu.Unlock()
	g.cutWaits.started = time.Now()
}

// cutWaits decides how long the offsets of partitions are withheld.
type cutWaits struct {
	mu      sync.Mutex
	started time.Time // zero while the broker starts
	began   map[cutWait]time.Time
}

// cutWait identifies a wait. A comparison of logs has its own, because it can begin late in a leader epoch.
type cutWait struct {
	tp        cluster.TopicPartition
	epoch     cluster.LeaderEpoch
	comparing bool
}

// check reports whether to withhold an offset that a cut may still lower, and how long that wait has lasted.
func (c *cutWaits) check(
	img *image.Image, tp cluster.TopicPartition, p *image.Partition, o group.CommittedOffset,
) (waited time.Duration, waits bool) {
	_, reported := o.AfterCuts(img.Cuts(tp), false)
	key := cutWait{tp: tp, epoch: p.LeaderEpoch, comparing: img.AwaitsLogComparison(p)}
	c.mu.Lock()
	defer c.mu.Unlock()
	starting := c.started.IsZero() || time.Since(c.started) < electionWaitAfterStart
	if reported && !key.comparing && !starting {
		return 0, false // nothing suggests that the partition returns soon
	}
	if c.began[key].IsZero() {
		c.began[key] = time.Now()
	}
	waited = time.Since(c.began[key])
	return waited, waited < cutWaitMax
}

// forgetEnded drops the waits that are over.
func (c *cutWaits) forgetEnded(img *image.Image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.began, func(key cutWait, _ time.Time) bool {
		_, p, ok := img.Partition(key.tp)
		if !ok || p.LeaderEpoch != key.epoch || (key.comparing && !img.AwaitsLogComparison(p)) {
			return true
		}
		return p.Leader != cluster.NoBroker && len(img.Cuts(key.tp).Unknown()) == 0
	})
}
