package restoreddisks

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/restoreddisks/rules"
)

// ask makes one attempt at an answer.
func (c *Check) ask(ctx context.Context) (rules.Finding, error) {
	if err := c.readClaimOnce(ctx); err != nil {
		return rules.Finding{}, err
	}
	e := rules.Evidence{
		Claim:         c.state.get().Claim,
		RecordRemoved: c.recordRemoved,
		WritesJournal: c.cfg.Metadata.Image().JournalState() == request.JournalOpen,
		Local:         c.cfg.History.HistoryPoint(),
		Answers:       map[rules.Question]bool{},
	}
	for {
		var err error
		switch finding, q := rules.Judge(e); q {
		case rules.NoQuestion:
			return finding, nil
		case rules.ClaimIsAhead:
			e.Answers[q], err = c.quorumLacks(ctx, e.Claim.Metadata)
		case rules.SnapshotIsAhead:
			e.Snapshot, e.Answers[q], err = c.checkSnapshot(ctx)
		case rules.UploadIsAhead:
			e.Answers[q], err = c.checkTails(ctx)
		}
		if err != nil {
			return rules.Finding{}, err
		}
	}
}

// readClaimOnce reads this broker's last claim. It fails while the store seems not to be mounted (location O7).
func (c *Check) readClaimOnce(ctx context.Context) error {
	if c.state.get().Responded {
		return nil
	}
	earlier, err := c.cfg.Ownership.ReadEarlierClaim(ctx, requestTimeout)
	if err == nil {
		err = c.honourStoreWasEmpty(earlier)
	}
	if errors.Is(err, location.ErrUnmounted) {
		c.reportUnmounted(hold.Of(err))
	}
	if err != nil {
		return err
	}
	c.layout = earlier.Layout
	claim := rules.Claim{
		OwnStore:   earlier.Layout.Location != "",
		Exists:     earlier.Number > 0,
		Released:   earlier.Released,
		ByDiskCopy: earlier.ByDiskCopy,
		Metadata:   earlier.Metadata,
	}
	c.state.update(func(s *rules.State) { s.Respond(claim) })
	return nil
}

func (c *Check) reportUnmounted(h *hold.Hold) {
	before := c.state.update(func(s *rules.State) { s.FindUnmounted(h) })
	if before.Unmounted == nil {
		c.cfg.Logger.Error("the store's directory seems empty, so uploads and the retention of tiered topics wait",
			"store", c.cfg.Store.Location(), "remedy", h.Remedy+"; "+h.Override)
	}
}

// quorumLacks reports whether the quorum lacks a command, unless a recorded restore explains that.
func (c *Check) quorumLacks(ctx context.Context, p image.HistoryPoint) (bool, error) {
	isMissing := func() bool {
		lost, _ := c.cfg.History.HasLost(p)
		return lost && p.Restores >= c.cfg.Metadata.Image().RestoreNumber()
	}
	if !isMissing() {
		return false, nil
	}
	// This node may only lag behind the quorum.
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.cfg.CatchUp(ctx); err != nil {
		return false, err
	}
	return isMissing(), nil
}

// checkSnapshot returns the command that this cluster's latest snapshot names, and whether the quorum lacks it.
func (c *Check) checkSnapshot(ctx context.Context) (_ image.HistoryPoint, ahead bool, _ error) {
	s, _, err := backup.ReadSnapshotAfter(ctx, c.cfg.Store, c.layout, "")
	if s == nil || s.ClusterID != c.cfg.Metadata.Image().ClusterID() {
		return image.HistoryPoint{}, false, ignoreLastingError(err)
	}
	ahead, err = c.quorumLacks(ctx, s.Metadata)
	return s.Metadata, ahead, err
}

// checkTails reports whether a partition has an upload at its remote end offset that the catalog never knew.
// It covers all replicas of this broker, because their leaders are not settled during a start.
func (c *Check) checkTails(ctx context.Context) (ahead bool, _ error) {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(inventory.ConcurrentPartitionsMax)
	limit := inventory.NewListingLimit(inventory.ListedObjectsMax)
	for t := range c.cfg.Metadata.Image().Topics() {
		if !t.Tiered || t.Hold == cluster.HoldOffline { // the store is ahead of an unfinished recovery (recovery V2)
			continue
		}
		for n, p := range t.Partitions {
			if ctx.Err() == nil && slices.Contains(p.Replicas, cluster.BrokerID(c.cfg.Broker.NodeID)) {
				tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}
				work.Go(func() error { return c.checkTail(ctx, tp, limit) })
			}
		}
	}
	err := work.Wait()
	if errors.Is(err, ErrStoreAhead) {
		return true, nil
	}
	return false, err
}

// checkTail returns ErrStoreAhead for such an upload, which stops the checks of the other partitions.
func (c *Check) checkTail(ctx context.Context, tp cluster.TopicPartition, limit *inventory.ListingLimit) error {
	w := manifest.Writer{Store: c.cfg.Store, Layout: c.layout}
	known := c.cfg.Metadata.Catalog()
	sum, _ := known.Summary(tp)
	if sum.Importing() {
		return nil
	}
	if unknown, err := hasUnknownUpload(ctx, w, known, tp, sum.RemoteEnd); !unknown {
		return err
	}
	ahead, err := inventory.CompareWithStore(ctx, w, c.cfg.Metadata, c.cfg.CatchUp, tp, 0, limit)
	t, exists := c.cfg.Metadata.Image().TopicByID(tp.Topic)
	if err == nil && ahead && exists && t.Tiered && t.Hold != cluster.HoldOffline {
		return ErrStoreAhead
	}
	return ignoreLastingError(err)
}

// hasUnknownUpload looks for an object at an offset that the catalog never knew. An upload that a crash interrupted is
// common, and not worth a listing of the whole partition. But a backup from an outage has announced the first upload
// after it too, so the search goes on at the end of a known one.
func hasUnknownUpload(
	ctx context.Context, w manifest.Writer, known watch.Catalog, tp cluster.TopicPartition, base cluster.Offset,
) (bool, error) {
	for {
		unknown := map[string]bool{}
		for info, err := range w.Store.List(ctx, w.Layout.SegmentPrefix(tp, base), "") {
			if err != nil {
				return false, ignoreLastingError(err)
			}
			unknown[info.Key] = true
		}
		if len(unknown) == 0 {
			return false, nil
		}
		for s, err := range known.NonLive(tp, cluster.SegmentID{}) {
			if err != nil {
				return false, err
			}
			if key := w.Layout.Relocate(s.Key); unknown[key] {
				delete(unknown, key)
				base = max(base, s.End)
			}
		}
		if len(unknown) > 0 {
			return true, nil
		}
	}
}

// ignoreLastingError returns nil for an object that no further attempt could read. Such an object proves no restore,
// and must not keep the broker from claiming the store.
func ignoreLastingError(err error) error {
	if objstore.IsRetriable(err) || inventory.IsControllerChange(err) {
		return err
	}
	return nil
}
