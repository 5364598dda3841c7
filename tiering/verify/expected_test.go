package verify

import (
	"context"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/internal/expiry/expirytest"
	"strandline/internal/hold"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/backup"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/manifest"
)

// imageWithTopic has the topic "t" with one partition, created long ago, and then the given records.
func imageWithTopic(t *testing.T, id cluster.TopicID, more ...command.Record) *image.Image {
	alone := []cluster.BrokerID{1}
	partition := command.NewPartition{Leader: 1, Replicas: alone, ISR: alone, Dirs: make([]cluster.DirectoryID, 1)}
	records := []command.Record{
		command.ControllerStarted{Node: 1},
		command.ClusterCreated{ClusterID: "c"},
		command.TopicCreated{ID: id, Name: "t", Partitions: 1, CreatedMs: 1},
		command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{partition}},
	}
	return images.Of(t, append(records, more...)...)
}

func TestTheManifestOfAnImportIsDueOnlyAfterItsLastObject(t *testing.T) {
	tp := cluster.TopicPartition{Topic: cluster.TopicID{1}}
	known, now := tiertest.NewCatalog(), time.Now()
	known.SetEpoch(tp, 0)
	seg := catalogtest.Segment(0)
	seg.Location = "loc"
	seg.Object.Imported = true
	require.NoError(t, known.Apply(tp,
		catalog.ImportEvent{End: seg.End},
		catalog.StartedEvent{Span: seg.SegmentSpan, DeadlineMs: math.MaxInt64},
		catalog.PublishedEvent{ID: seg.ID, Object: seg.Object}))
	ve := &verification{Config: Config{
		Catalog: known,
		Image:   func() *image.Image { return imageWithTopic(t, tp.Topic) },
		Backup: backup.NewWriter(backup.Config{
			Now:          func() time.Time { return now },
			Expiry:       expirytest.Clock(time.Now),
			MaySupersede: func(*backup.Snapshot) *hold.Hold { return nil },
		}),
	}}
	require.False(t, ve.isManifestOverdue(tp))
	now = now.Add(time.Hour)
	require.True(t, ve.isManifestOverdue(tp))
}

func TestOnlyTheLatestMarkOfAnExistingTopicIsBad(t *testing.T) {
	source := inventorytest.NewSource(t)
	img := imageWithTopic(t, source.TP.Topic)
	caughtUp := img
	ve := &verification{layout: source.Writer.Layout, Config: Config{
		Store: source.Writer.Store,
		Image: func() *image.Image { return img },
		CatchUp: func(context.Context) error {
			img = caughtUp
			return nil
		},
	}}
	mark := &manifest.Manifest{TopicName: "t", Partition: source.TP, PartitionCount: 1, Deleted: true}
	mark.Sequence = 1
	key := source.Write(mark)
	check := func() []Finding {
		bad, err := ve.checkMetadataObject(t.Context(), ve.Store, key, nil)
		require.NoError(t, err)
		return bad
	}

	bad := check()
	require.Len(t, bad, 1)
	require.Equal(t, MarksDeletion, bad[0].Problem)
	require.Contains(t, bad[0].Detail, "tier recover --execute")
	require.Contains(t, bad[0].toRemoteFinding().Remedy, "tier recover --execute")

	caughtUp = imageWithTopic(t, source.TP.Topic, command.TopicDeleted{Topic: source.TP.Topic})
	require.Empty(t, check(), "this broker had yet to learn of the deletion")

	img = imageWithTopic(t, source.TP.Topic)
	caughtUp = img
	source.Write(source.ManifestOf(2, 0, source.Segment(0, 1)))
	require.Empty(t, check(), "a later manifest counts")
}
