package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/location"
)

// basisWorld is a cluster with an open journal, in which broker 1 writes the snapshot.
type basisWorld struct {
	*healingWorld
	images *images.Builder
}

func newBasisWorld(t *testing.T) *basisWorld {
	w := &basisWorld{newHealingWorld(t), images.New(t)}
	w.images.Apply(command.NodeRegistered{Node: request.Node{ID: 1, MaxLevel: image.NewestLevel}})
	w.images.AddBroker(command.BrokerRegistered{ID: 1, Features: image.SupportedFeatures()})
	w.images.Apply(image.JournalStateRecords(request.JournalOpen)...)
	w.img = w.images.Image()
	w.writer.cfg.Point = func() image.HistoryPoint {
		return image.HistoryPoint{Index: w.img.Index(), Restores: w.img.RestoreNumber()}
	}
	return w
}

func (w *basisWorld) create(name string) {
	from := w.img
	w.images.AddTopic(command.TopicCreated{Name: name}, images.Healthy(1))
	w.img = w.images.Image()
	created, _ := w.img.Topic(name)
	w.writer.MetadataChanged(w.img, &image.Delta{From: from, To: w.img, Topics: []image.TopicChange{{New: created}}})
}

func TestANewTopicIsReportedUntilASnapshotHasIt(t *testing.T) {
	w := newBasisWorld(t)
	w.create("a")
	w.writer.cfg.Gate = permits{inUse: true, sweep: location.ErrAwaitsClaim}
	require.Error(t, w.writer.SaveSnapshot(t.Context()))
	since, err := w.writer.UnsavedBasis()
	require.NotZero(t, since)
	require.ErrorIs(t, err, location.ErrAwaitsClaim)

	w.writer.cfg.Gate = permits{inUse: true}
	require.NoError(t, w.writer.SaveSnapshot(t.Context()))
	since, err = w.writer.UnsavedBasis()
	require.Zero(t, since)
	require.NoError(t, err)
}

func TestASaveThatBeganBeforeAChangeDoesNotCount(t *testing.T) {
	u := unsavedBasis{since: time.Now(), index: 7}
	u.record(6, nil)
	require.NotZero(t, u)
	u.record(7, ErrNotWriter)
	require.Zero(t, u)
}
