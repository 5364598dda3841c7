package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/history"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// chooseBranchPoint is ChooseView for a partition that will take writes. It also reads the last object's index, from
// which a leader takes its producer state, and sets p.producer.
func chooseBranchPoint(
	ctx context.Context,
	w manifest.Writer,
	p *inventory.LoadedPartition,
	asOfMs int64,
) (*history.ViewChoice, error) {
	for listings := 1; ; listings++ {
		c, err := history.ChooseView(ctx, w, &p.StoredPartition, asOfMs)
		if err != nil || c.View == nil || len(c.View.Segments) == 0 {
			return c, err
		}
		last := c.View.Segments[len(c.View.Segments)-1].Unpack()
		x, err := segmentobject.ReadIndex(ctx, w.Store, last.Key, last.Object)
		if err == nil {
			err = inventory.CheckIndex(w.Layout, p.TP, last.Key, x)
		}
		switch {
		case err == nil:
			p.Producer = inventory.HighestProducerID(x)
			return c, nil
		case history.IsUnreadable(err):
			c.View = nil
			c.Lost = fmt.Errorf("a branch cannot continue its last object: %w", err)
			return c, nil
		case !errors.Is(err, objstore.ErrNotFound) || listings == inventory.ListingsMax:
			return nil, err
		}
		p.Sizes.Delete(last.Key) // deleted since the listing, which the next choice finds out and repeats
	}
}

// planBranch adds what --writable needs to the plan of a cluster that serves no branch yet.
func (p *attachPlanner) planBranch() {
	if !p.Writable {
		return
	}
	if p.img.IsBranch() {
		p.checkFinishesBranch()
	} else {
		p.checkClusterIsNew()
	}
	if len(p.topics) > 0 {
		p.planProducerIDs()
		p.warnOfBranch()
	}
}

// checkClusterIsNew refuses a cluster whose producers may have the ids of inherited batches.
func (p *attachPlanner) checkClusterIsNew() {
	const remedy = "--writable needs a new cluster, before any producer connects"
	isOwn := func(t *image.Topic) bool { return !cluster.IsCoordinatorTopic(t.Name) }
	switch f := newFinding("cluster-is-not-new"); {
	case p.img.AttachedLocation() != "":
		p.addObstacle(f, "this cluster is attached read-only; "+remedy)
	case slices.ContainsFunc(slices.Collect(p.img.Topics()), isOwn):
		p.addObstacle(f, "this cluster has topics; "+remedy)
	case p.img.NextProducerID() > 0:
		p.addObstacle(f,
			"this cluster has handed out producer ids, so new batches could count as duplicates of inherited ones; "+remedy)
	}
}

// checkFinishesBranch requires that a run covers every topic of the interrupted one, because producers wait for them
// all.
func (p *attachPlanner) checkFinishesBranch() {
	left := slices.DeleteFunc(p.img.TopicsWithHold(cluster.HoldOffline), func(name string) bool {
		return slices.ContainsFunc(p.topics, func(t *foundTopic) bool { return t.Name == name })
	})
	if len(left) > 0 {
		p.addObstacle(newFinding("branch-is-unfinished", left...),
			"an interrupted run has begun topics that this one would not finish: %s. Repeat that command, or delete them",
			listNames(left))
	}
}

// planProducerIDs starts the branch's producer ids above the source's (attach A5). The gap covers ids that the store
// does not show.
func (p *attachPlanner) planProducerIDs() {
	highest := cluster.ProducerID(0)
	for _, b := range p.backups {
		switch {
		case b.Snapshot == nil:
		case b.Snapshot.NextProducerID >= inventory.PlausibleProducerIDLimit:
			p.addObstacle(newFinding("object-is-damaged"),
				"%s claims the next producer id %d, which leaves none for a branch", b.SnapshotKey, b.Snapshot.NextProducerID)
		default:
			highest = max(highest, b.Snapshot.NextProducerID)
		}
	}
	for _, t := range p.topics {
		for _, part := range p.storeScan.topics[t.ID] {
			highest = max(highest, part.Producer)
		}
	}
	p.counters.NextProducerID = max(p.counters.NextProducerID, highest+inventory.ProducerIDGap)
}

func (p *attachPlanner) warnOfBranch() {
	p.warn(
		newFinding("branch-stays-on-disks"),
		"new records stay on this cluster's disks, and inherited topics have no retention or compaction. No topic can be attached later",
	)
	p.warn(
		newFinding("view-lasts-for-the-window"),
		"inherited records last only until the source has expired or compacted them, plus its remote.recovery.window.ms if it sets that key. "+
			"To keep them, attach to a copy that `strandline tier move` has made",
	)
	if slices.ContainsFunc(p.topics, func(t *foundTopic) bool { return t.Name == cluster.SchemasTopic }) {
		p.warn(newFinding("schema-ids-may-clash"),
			"schemas that are registered here may get the ids of the source's later ones")
	}
}

// isFinishedBranch reports whether a run has raised the producer ids and put all its topics online.
func isFinishedBranch(img *image.Image) bool {
	return img.IsBranch() && img.NextProducerID() > 0 && len(img.TopicsWithHold(cluster.HoldOffline)) == 0
}

// newRepeatedBranchPlan answers `tier attach` on a branch, which is attached once. The plan has no topics, and needs no
// store. It has an obstacle unless the branch is what the request asks for.
func newRepeatedBranchPlan(
	img *image.Image, deleted []catalog.DeletedTopic, r Request, b config.Broker, store objstore.Location,
) *planner {
	p := newPlanner(&storeScan{img: img}, r, b, store.String())
	p.plan.Mode, p.plan.AsOfMs = r.modeFor(""), r.AsOfMs
	if !r.Writable {
		p.addObstacle(newFinding("attached-differently"),
			"this cluster is a branch; add --writable, or attach read-only in a new cluster")
		return p
	}
	inherited := map[string]bool{}
	for t := range img.Topics() {
		if !t.IsAttached() || !r.concerns(t.Name, t.ID) {
			continue
		}
		inherited[t.Name], inherited[t.ID.String()] = true, true
		p.plan.AlreadyAttached++
		if t.AttachedAsOfMs() != r.asOfFor(t.Name) {
			p.addObstacle(newFinding("attached-differently", t.Name), "%s is attached already, as %s; use a new cluster",
				t.Name, ModeText(t.AttachMode(), t.AttachedAsOfMs()))
		}
	}
	for _, name := range r.Names {
		switch {
		case inherited[name]:
		case slices.ContainsFunc(deleted, func(d catalog.DeletedTopic) bool {
			return isNamed([]string{name}, d.Name, d.Topic)
		}):
			p.warn(newFinding("topic-is-left-out", name),
				"%s is left out, because it was deleted in this cluster; a new cluster can attach it again", name)
		default:
			p.addObstacle(newFinding("branch-is-attached-once", name),
				"%s cannot be added, because a branch is attached once; use a new cluster", name)
		}
	}
	if len(r.Names) == 0 {
		p.warn(newFinding("branch-is-attached-once"),
			"a branch is attached once, so the source's other topics and later records are left out")
	}
	return p
}
