package sweep

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/location"
)

// restoreDisks brings the topic back after its deletion was marked in the store, and returns the mark's key.
func (s *stepped) restoreDisks() (mark string) {
	topic := s.topic
	s.dropTopic()
	s.topic = topic
	s.cfg.Catalog = undeleted{s.catalog}
	clear(s.manifests)
	return s.writer.Layout.ManifestKey(s.r.TP, s.latest().Version)
}

// W15.
func TestALeaderReportsTheMarkOfADeletionUntilItIsRemoved(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		mark := s.restoreDisks()
		s.writeManifests(t.Context())
		require.True(t, s.latest().Deleted)
		require.Equal(t, holdMarkedDeleted, s.Hold(s.r.TP))
		require.Contains(t, s.Status().LastErrors[s.r.TP].Text, "tier recover --execute")

		require.NoError(t, s.store.Delete(t.Context(), mark))
		s.pass(time.Second)
		s.writeManifests(t.Context())
		covered, err := s.ManifestCovers(s.r.TP, 1, 0, 20, 0)
		require.NoError(t, err)
		require.True(t, covered)
		require.Nil(t, s.Hold(s.r.TP))
	})
}

func TestALeaderThatHasYetToLearnOfADeletionReportsNothing(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		s.restoreDisks()
		s.onConfirm(2, func() error {
			s.topic = nil
			return nil
		})
		s.writeManifests(t.Context())
		require.Empty(t, s.Status().LastErrors)
		require.NoError(t, s.checkMarkedTopic(s.r.TP.Topic), "a lone broker has no controller to catch up with")
	})
}

func TestAManifestThatAwaitsTheClaimTooLongIsReported(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		claimed := s.cfg.Ownership
		var record []byte
		for range 2 { // the first process never releases its claim, and the second never takes it over
			s.cfg.Ownership = location.NewOwnership(location.OwnershipConfig{
				Store:     s.store,
				ClusterID: "c",
				Lease: location.LeaseConfig{
					Interval: time.Second,
					Load:     func() ([]byte, error) { return record, nil },
					Save:     func(b []byte) error { record = b; return nil },
				},
			})
			_, err := s.cfg.Ownership.Check(t.Context())
			require.NoError(t, err)
		}
		require.Empty(t, s.Status().LastErrors, "the manifest has every upload")
		s.publish(s.begin(2))
		s.writeManifests(t.Context())
		require.Empty(t, s.Status().LastErrors, "the wait after a crash is ordinary")
		s.pass(10 * time.Second)
		require.Contains(t, s.Status().LastErrors[s.r.TP].Text, "write the manifest")

		s.cfg.Ownership = claimed
		require.Empty(t, s.Status().LastErrors)
	})
}

func TestOnlyAnOrdinaryWaitForOtherBrokersClaimsIsNoError(t *testing.T) {
	for err, reported := range map[error]int{location.ErrAwaitsClaim: 0, location.ErrClaimUncertain: 1} {
		inSteps(t, func(t *testing.T, s *stepped) {
			s.publish(s.begin(2))
			s.onConfirm(1, func() error { return err })
			s.writeManifests(t.Context())
			require.Len(t, s.Status().LastErrors, reported)
		})
	}
}

func TestADeletedTopicSaysUntilWhenItWaitsForAnUpload(t *testing.T) {
	inSteps(t, func(t *testing.T, s *stepped) {
		s.cfg.RecoveryWindow = 0
		s.begin(2)
		require.Empty(t, UploadWaits(s.catalog, time.Second), "the topic exists")
		s.dropTopic()
		until := time.UnixMilli(UploadWaits(s.catalog, time.Second)[s.r.TP.Topic.String()])
		s.pass(time.Until(until) - time.Millisecond)
		s.sweep()
		require.Len(t, s.catalog.DeletedTopics(), 1)
		s.pass(time.Millisecond)
		s.sweep()
		require.Empty(t, s.catalog.DeletedTopics())
	})
}
