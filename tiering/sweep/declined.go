package sweep

import (
	"errors"
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/hold"
	"strandline/tiering/location"
)

// holdMarkedDeleted is why a leader writes no manifest after the one that marks its topic as deleted (W15).
var holdMarkedDeleted = &hold.Hold{
	Code:   "store-marks-topic-deleted",
	Pauses: []hold.Work{hold.Backup},
	Reason: "the store marks a topic as deleted that exists, as after a restore of disks, so its manifests are not written",
	Remedy: "run `strandline tier recover --execute`, which removes the mark",
}

// checkMarkedTopic returns why a leader writes no manifest after finding its topic marked as deleted. It returns nil
// if the topic is deleted indeed. A cluster's marks have the highest epoch, so loadManifestsAsLeader has caught up
// after reading one. Otherwise a deletion that this broker has yet to learn of would look the same.
func (s *Sweeper) checkMarkedTopic(id cluster.TopicID) error {
	if _, exists := s.cfg.Topic(id); !exists {
		return nil
	}
	return holdMarkedDeleted.Err()
}

// Hold returns the hold of a partition whose manifests wait for an operator, or nil.
func (s *Sweeper) Hold(tp cluster.TopicPartition) *hold.Hold {
	s.mu.Lock()
	defer s.mu.Unlock()
	if hold.Of(s.manifestErrs[tp]) != holdMarkedDeleted {
		return nil
	}
	return holdMarkedDeleted
}

// catalogChanged notes that a partition needs a new manifest.
func (s *Sweeper) catalogChanged(tp cluster.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changedSinceRound[tp] = true
	s.markManifestOutdatedLocked(tp)
}

// manifestsAwaitingClaim describes the partitions led here whose changes reach no manifest, because this process has no
// claim (W7), although its ordinary wait is over. The store's own state shows a claim that is lost or cannot be renewed.
func (s *Sweeper) manifestsAwaitingClaim() map[cluster.TopicPartition]finding.Finding {
	found := map[cluster.TopicPartition]finding.Finding{}
	withheld := s.cfg.Ownership.MayDelete()
	if !errors.Is(withheld, location.ErrClaimUncertain) || onlyWaits(withheld) ||
		s.cfg.Ownership.RenewalFailure() != nil {
		return found
	}
	s.mu.Lock()
	changed := slices.Collect(maps.Keys(s.changedSinceRound))
	s.mu.Unlock()
	for _, tp := range changed {
		if _, _, leading := s.leader(tp); leading {
			found[tp] = location.Describe(withheld).Within("write the manifest: ", "")
		}
	}
	return found
}

// onlyWaits reports whether err is an ordinary wait for claims, and so no failure.
func onlyWaits(err error) bool { return errors.Is(err, location.ErrAwaitsClaim) }
