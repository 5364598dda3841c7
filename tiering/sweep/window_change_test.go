package sweep_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

func TestAChangedWindowAppliesToWaitingObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metadata := images.New(t)
		setWindow := func(ms string) {
			changes := []command.ConfigChange{{Key: config.RecoveryWindowKey, Value: ms}}
			metadata.Apply(command.ConfigsChanged{Kind: request.BrokerResource, Broker: cluster.NoBroker, Changes: changes})
		}
		w := newWorld(t, 1)
		w.cfg.RecoveryWindow = 2 * time.Minute
		w.cfg.Image = metadata.Image
		r := w.replicas[0]
		r.AddSegment(3, 100)
		r.AddSegment(3, 100)
		w.start()
		w.pass(10 * time.Second)
		_, err := r.AdvanceLogStart(t.Context(), r.Segments()[1].Base)
		require.NoError(t, err)
		w.pass(time.Minute)

		setWindow("86400000")
		w.pass(5 * time.Minute)
		require.Len(t, w.keys(manifest.SegmentSuffix), 2)
		require.Len(t, w.keys("manifest-"), 2)

		setWindow("0")
		w.pass(time.Minute)
		require.Len(t, w.keys(manifest.SegmentSuffix), 1)
		require.Len(t, w.keys("manifest-"), 1)
	})
}

func TestTheDefaultWindowHoldsNoObjectsOfACompactedTopic(t *testing.T) {
	ends := map[string]func(*world, *images.Builder){
		"a switch to compact": func(w *world, _ *images.Builder) { w.setPolicy(config.CleanupCompact) },
		"an unset window": func(_ *world, metadata *images.Builder) {
			changes := []command.ConfigChange{{Key: config.RecoveryWindowKey, Delete: true}}
			metadata.Apply(command.ConfigsChanged{Kind: request.BrokerResource, Broker: cluster.NoBroker, Changes: changes})
		},
	}
	for name, endWindow := range ends {
		synctest.Test(t, func(t *testing.T) {
			metadata := images.New(t)
			w := newWorld(t, 1)
			w.cfg.RecoveryWindow, w.cfg.WindowIsDefault = 24*time.Hour, true
			w.cfg.Image = metadata.Image
			if name == "an unset window" {
				changes := []command.ConfigChange{{Key: config.RecoveryWindowKey, Value: "86400000"}}
				metadata.Apply(command.ConfigsChanged{Kind: request.BrokerResource, Broker: cluster.NoBroker, Changes: changes})
				w.setPolicy(config.CleanupCompact)
			}
			r := w.replicas[0]
			r.AddSegment(3, 100)
			r.AddSegment(3, 100)
			w.start()
			w.pass(10 * time.Second)
			_, err := r.AdvanceLogStart(t.Context(), r.Segments()[1].Base)
			require.NoError(t, err)
			w.pass(5 * time.Minute)
			require.Len(t, w.keys(manifest.SegmentSuffix), 2, name)

			endWindow(w, metadata)
			w.pass(time.Minute)
			require.Len(t, w.keys(manifest.SegmentSuffix), 1, name)
			require.Len(t, w.keys("manifest-"), 1, name)

			w.deleteTopic()
			w.pass(10 * time.Minute)
			require.Len(t, w.keys(manifest.SegmentSuffix), 1, "%s: the topic's deletion can be undone", name)
		})
	}
}

func TestTheDefaultWindowHoldsObjectsOnlyWhileItIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		metadata := images.New(t)
		metadata.Apply(image.KnownOpeningsRecords(1)...)
		w := newWorld(t, 1)
		w.cfg.RecoveryWindow, w.cfg.WindowIsDefault = config.DefaultRecoveryWindow, true
		w.cfg.Image = metadata.Image
		r := w.replicas[0]
		for range 3 {
			r.AddSegment(3, 100)
		}
		second, third := r.Segments()[1].Base, r.Segments()[2].Base
		dropBelow := func(start cluster.Offset) {
			_, err := r.AdvanceLogStart(t.Context(), start)
			require.NoError(t, err)
			w.pass(5 * time.Minute)
		}
		w.start()
		w.pass(10 * time.Second)
		dropBelow(second)
		require.Len(t, w.keys(manifest.SegmentSuffix), 2, "the window is closed")

		opened := time.Now().Add(-23 * time.Hour)
		metadata.Apply(metadata.Image().OpenWindowsRecords([]cluster.TopicID{r.TP.Topic}, opened)...)
		dropBelow(third)
		w.pass(50 * time.Minute)
		require.Len(t, w.keys(manifest.SegmentSuffix), 2, "the window is open")

		w.pass(10 * time.Minute)
		require.Len(t, w.keys(manifest.SegmentSuffix), 1, "the window has closed, within the object's own 24 hours")
		require.Len(t, w.keys("manifest-"), 1)
	})
}

func (w *world) setPolicy(policy config.CleanupPolicy) {
	w.replicas[0].ChangeSettings(func(s *config.Topic) { s.CleanupPolicy = policy })
}
