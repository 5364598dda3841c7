package restoreddisks

import (
	"errors"

	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/location"
)

const (
	uncheckedReason = "the object store has yet to confirm, since the broker's start, that the disks are not an old backup"
	briefWaitRemedy = "this ends when the store answers, and at most a minute after the start"
	recoverRemedy   = "run `strandline tier recover --execute`"
)

var (
	allChanges   = []hold.Work{hold.Writes, hold.Uploads, hold.Retention, hold.Compaction}
	allDeletions = []hold.Work{hold.Retention, hold.Compaction, hold.Deletion}
)

// The holds of a pending Check (D2).
var (
	holdUnchecked = &hold.Hold{
		Code:   location.CodeRetentionAwaits,
		Pauses: []hold.Work{hold.Retention, hold.Compaction},
		Reason: uncheckedReason,
		Remedy: "make the store available, and they go on by themselves",
		Override: "if that takes too long and no disk was restored, run `strandline tier resume --without-store`. " +
			"Retention then deletes expired records even if they were never uploaded. " +
			"On restored disks it would apply the backup's limits, and could expire the tier for good",
	}
	holdUncheckedUntiered = &hold.Hold{
		Code:   location.CodeUntieredRetentionAwaits,
		Pauses: []hold.Work{hold.Retention, hold.Compaction},
		Reason: uncheckedReason,
		Remedy: "for untiered topics, " + briefWaitRemedy,
	}
	holdUncheckedEviction = &hold.Hold{
		Code:   location.CodeEvictionAwaits,
		Pauses: []hold.Work{hold.Eviction},
		Reason: uncheckedReason,
		Remedy: briefWaitRemedy,
	}
	holdUncheckedUploads = &hold.Hold{
		Code:   location.CodeUploadsAwait,
		Pauses: []hold.Work{hold.Uploads},
		Reason: uncheckedReason,
		Remedy: "this ends when the store and the controller answer",
	}
	holdUnmarked = &hold.Hold{
		Code:   "restore-is-not-recorded",
		Pauses: []hold.Work{hold.Uploads, hold.Retention, hold.Compaction},
		Reason: "the controller has yet to record a restore of the disks",
		Remedy: "start all voters",
	}
)

// The holds of a comparison with the store (D1).
var (
	holdStoreAhead = &hold.Hold{
		Code:   "store-is-ahead",
		Pauses: allChanges,
		Reason: ErrStoreAhead.Error(),
		Remedy: recoverRemedy,
		Cause:  ErrStoreAhead,
	}
	holdNotCompared = &hold.Hold{
		Code:   "store-is-not-compared",
		Pauses: allChanges,
		Reason: ErrNotComparedWithStore.Error(),
		Remedy: "they wait until the store answers and the two are compared; `strandline tier recover` shows the difference",
		Cause:  ErrNotComparedWithStore,
	}
)

// withFailure returns a copy of h that also names the error which prolongs it.
func withFailure(h *hold.Hold, err error) *hold.Hold {
	h = h.Because(location.Describe(err).Within(h.Reason+" (", ")"))
	h.Cause = errors.Join(h.Cause, err)
	return h
}

// LaterClaimWarning describes a restored broker that takes itself for a copy, and names the remedy.
const LaterClaimWarning = "a broker uploads nothing, because a later run of it has claimed the store; if that run has " +
	"ended for good, stop each such broker, remove remote-claim.json from its metadata.log.dir, and start it again"

// DeletionHold describes cluster.HoldDeletion, which topics have from a recovery or a restore until `tier resume`.
func DeletionHold(img *image.Image, broker *config.Broker) *hold.Hold {
	h := &hold.Hold{
		Code:   hold.AwaitsResume,
		Pauses: allDeletions,
		Reason: "a recovery has brought topics back",
		Remedy: "check the topics' retention, and run `strandline tier resume`",
	}
	if img.RestoreAwaitsResume() {
		h.Reason = img.RestoreCause()
	}
	// Without remote.store.url, only a lone broker has a store.
	hasStore := broker.Store.Explicit || !img.Clustered()
	if hasStore && img.RestoreAwaitsRecovery() && img.AttachedLocation() == "" {
		h.Remedy = recoverRemedy + ", and then `strandline tier resume`"
	}
	return h
}

// TopicHolds lists what pauses a topic's work, apart from Withheld and KeepsLocalSegments. It never waits for I/O.
func (g *Guard) TopicHolds(id cluster.TopicID) []*hold.Hold {
	var unmounted, recovered *hold.Hold
	img := g.cfg.Metadata.Image()
	t, exists := img.TopicByID(id)
	if exists && t.Tiered {
		unmounted = g.cfg.Check.Unmounted()
	}
	if exists && t.Hold == cluster.HoldDeletion {
		recovered = DeletionHold(img, &g.cfg.Broker)
	}
	return hold.Distinct(unmounted, g.KeepsRecords(id), recovered)
}

// Holds lists what pauses the work of any topic on this broker. It never waits for I/O.
func (g *Guard) Holds() []*hold.Hold {
	all := hold.Distinct(hold.Of(g.Problem()))
	for t := range g.cfg.Metadata.Image().Topics() {
		all = hold.Distinct(append(all, g.TopicHolds(t.ID)...)...)
	}
	return all
}
