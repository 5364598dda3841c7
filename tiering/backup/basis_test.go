package backup

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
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

// stop saves the basis as a broker that is not the writer, and has no quorum.
func (w *basisWorld) stop(img *image.Image, claims error) error {
	cfg := w.writer.cfg
	cfg.Broker.NodeID = 2
	cfg.Image = func() *image.Image { return img }
	cfg.Gate = permits{inUse: true, sweep: errors.New("no quorum"), claims: claims}
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
	defer cancel()
	return NewWriter(cfg).SaveBasisAtStop(ctx)
}

func (w *basisWorld) newest() (key string, topics int) {
	s, key, err := ReadSnapshotAfter(w.t.Context(), w.store, w.layout, "")
	require.NoError(w.t, err)
	if s == nil {
		return "", 0
	}
	return key, len(s.Topics)
}

func TestAnyBrokerThatStopsSavesTheTopicsThatTheStoreLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBasisWorld(t)
		w.create("a")
		older := w.img
		require.ErrorIs(t, w.stop(w.img, location.ErrAwaitsClaim), location.ErrAwaitsClaim)
		require.NoError(t, w.stop(w.img, nil))
		w.create("b")
		require.NoError(t, w.stop(w.img, nil))
		key, topics := w.newest()
		require.Equal(t, 2, topics)

		w.images.AddBroker(command.BrokerRegistered{ID: 2, Features: image.SupportedFeatures()})
		for why, img := range map[string]*image.Image{"it is behind": older, "the basis is the same": w.images.Image()} {
			require.NoError(t, w.stop(img, nil), why)
			after, _ := w.newest()
			require.Equal(t, key, after, why)
		}
	})
}

// lateClaims is a Gate whose other brokers get their claims at some time.
type lateClaims struct {
	permits
	at time.Time
}

func (c lateClaims) MayDelete(context.Context) error {
	if time.Now().Before(c.at) {
		return location.ErrAwaitsClaim
	}
	return nil
}

func TestAStopWaitsForTheClaimsOfAYoungCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBasisWorld(t)
		w.create("a")
		w.writer.cfg.Gate = lateClaims{permits{inUse: true}, time.Now().Add(2 * time.Second)}
		require.NoError(t, w.writer.SaveBasisAtStop(t.Context()))
		_, topics := w.newest()
		require.Equal(t, 1, topics)
	})
}

func TestABrokerThatHasMissedARestoreSavesNothingAtItsStop(t *testing.T) {
	w := newBasisWorld(t)
	w.create("a")
	w.writer.cfg.Point = func() image.HistoryPoint { return image.HistoryPoint{Restores: 1} }
	require.NoError(t, w.writer.SaveSnapshot(t.Context()))
	w.create("b")
	require.NoError(t, w.stop(w.img, nil))
	_, topics := w.newest()
	require.Equal(t, 1, topics)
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
