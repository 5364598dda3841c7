package recovery

import (
	"context"
	"errors"
	"fmt"

	"strandline/internal/hold"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/manifest"
)

var holdLaterSettings = &hold.Hold{
	Code:   "store-has-later-settings",
	Pauses: []hold.Work{hold.Backup},
	Reason: "the metadata went back in time, and the store has later topic configs, rights or schemas",
	Remedy: "run `strandline tier recover --execute` first",
}

// laterSnapshot returns stored if it may have changes that the restored disks lack, or else nil. stored may be nil.
func (s *Service) laterSnapshot(img *image.Image, stored *backup.Snapshot) *backup.Snapshot {
	if stored == nil || !img.RestoreAwaitsRecovery() || stored.ClusterID != img.ClusterID() {
		return nil
	}
	if lost, known := s.cfg.History.HasLost(stored.Metadata); known && !lost {
		return nil
	}
	return stored
}

// noteLaterSnapshot takes the result of laterSnapshot. A recovery of chosen topics takes only its restriction.
func (s *storeScan) noteLaterSnapshot(later *backup.Snapshot, r Request) {
	if later == nil {
		return
	}
	s.laterRestriction = restrictionOf(later)
	if len(r.Names) == 0 {
		s.later = later
	}
}

// MaySupersede returns a hold if `tier recover` has yet to take or to report something of a stored snapshot (V5).
func (s *Service) MaySupersede(stored *backup.Snapshot) *hold.Hold {
	img := s.cfg.Metadata.Image()
	v := &storeScan{
		img:     img,
		deleted: s.cfg.Metadata.Catalog().DeletedTopics(),
		backups: []backup.Backup{{Snapshot: stored}},
		later:   s.laterSnapshot(img, stored),
	}
	if v.later == nil {
		return nil
	}
	p := newPlanner(v, Request{}, s.cfg.Broker, "")
	p.planLaterSettings()
	if len(p.plan.Warnings) > 0 || len(p.plan.Lost) > 0 || v.lacksSavedSchemas() {
		return holdLaterSettings
	}
	return nil
}

// mayResumeWithoutRecovery returns nil if `tier recover` would bring nothing back to the topics of restored disks.
func (s *Service) mayResumeWithoutRecovery(ctx context.Context) error {
	if err := s.cfg.StoreAhead(); err != nil {
		return err
	}
	var stored *backup.Snapshot
	owner, found, err := s.cfg.Ownership.PeekOwner(ctx, attemptTimeout)
	if found {
		layout := manifest.Layout{Store: s.cfg.Store.Location(), Location: owner.LocationID}
		stored, _, err = backup.ReadSnapshotAfter(ctx, s.cfg.Store, layout, "")
	}
	if err != nil {
		return fmt.Errorf(
			"%s, and the store's later configs cannot be read: %w",
			s.cfg.Metadata.Image().RestoreCause(),
			err,
		)
	}
	if h := s.MaySupersede(stored); h != nil {
		return errors.New(h.Reason + "; " + h.Remedy)
	}
	if !found {
		return nil
	}
	return s.mayResumeWithoutOffsets(ctx, owner)
}

// advanceRestore moves the restore that img shows to a later stage.
func (s *Service) advanceRestore(ctx context.Context, img *image.Image, to request.RestoreStage) error {
	if _, err := s.submit(ctx, request.MarkRestore{Number: img.RestoreNumber(), Stage: to}); err != nil {
		return err
	}
	return s.cfg.CatchUp(ctx)
}
