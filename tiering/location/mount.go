package location

import (
	"errors"

	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/tiering/objstore"
)

// ErrUnmounted is the cause of the hold on a store whose disk is probably not mounted (O7).
var ErrUnmounted = errors.New("the store's directory lacks this cluster's objects")

// CodeUnmounted is the code of that hold.
const CodeUnmounted finding.Code = "store-is-not-mounted"

// The codes of the holds that last from a broker's start until its store has answered.
const (
	CodeRetentionAwaits         finding.Code = "retention-awaits-the-store"
	CodeUntieredRetentionAwaits finding.Code = "untiered-retention-awaits-the-store"
	CodeEvictionAwaits          finding.Code = "eviction-awaits-the-store"
	CodeUploadsAwait            finding.Code = "uploads-await-the-store"
)

// HoldIfEmpty is for a starting broker that has found its store empty. It returns a hold if the store's disk is
// probably not mounted (O7), and nil if the broker may use the store as it is.
func (o *Ownership) HoldIfEmpty() *hold.Hold {
	if o.cfg.HoldIfEmpty == nil {
		return nil
	}
	return o.cfg.HoldIfEmpty()
}

// holdIfEmpty is the one test for an unmounted store; see Ownership.HoldIfEmpty.
func (g *Gate) holdIfEmpty() *hold.Hold {
	where := g.cfg.Store.Location()
	if where.Scheme != objstore.SchemeFile || g.acceptsLoss {
		return nil
	}
	// Retention or a trim can drop the last upload from the catalog during the wait. That mounts no disk.
	if g.hasUploads() {
		g.hadUploads.Store(true)
	}
	listsUploads := g.hadUploads.Load() && g.InUse()
	// Restored disks may predate the first upload. But a store that is used or configured has had an owner.
	restored := g.restored || g.cfg.Metadata().Image().RestoreAwaitsRecovery()
	restoredWithStore := restored && (g.InUse() || !g.cfg.Implied)
	if !listsUploads && !restoredWithStore {
		return nil
	}
	return &hold.Hold{
		Code:     CodeUnmounted,
		Pauses:   []hold.Work{hold.Uploads, hold.Backup},
		Reason:   ErrUnmounted.Error(),
		Remedy:   "mount its disk at " + where.Bucket,
		Override: g.cfg.Files.giveUpStoreText(),
		Cause:    ErrUnmounted,
	}
}

// hasUploads reports whether a tiered topic has a live remote segment.
func (g *Gate) hasUploads() bool {
	img, known := g.cfg.Metadata().Image(), g.cfg.Metadata().Catalog()
	for tp := range known.Partitions() {
		t, exists := img.TopicByID(tp.Topic)
		if sum, _ := known.Summary(tp); exists && t.Tiered && sum.LiveCount > 0 {
			return true
		}
	}
	return false
}

// giveUpStoreText says how to go on with a store that lacks the remote segments, and what else that does.
func (f Files) giveUpStoreText() string {
	mark := f.path(acceptDataLossFileName)
	return "if the objects are lost for good, run: touch " + mark + " and restart the broker. " +
		"Records that only the store had are then unreadable, and the old store will lack the new uploads. " +
		"That start also accepts any other missing records, and may not notice restored disks"
}
