package inventory

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/inventory/inventorytest"
	"strandline/tiering/manifest"
)

// announcingCatalog knows every upload as begun.
type announcingCatalog struct{ watch.Catalog }

func (announcingCatalog) Find(cluster.TopicPartition, cluster.SegmentID) (catalog.Segment, bool, error) {
	return catalog.Segment{State: catalog.Started}, true, nil
}

func TestAnAnnouncedUploadIsAheadOnlyWithoutItsLocalSegment(t *testing.T) {
	s := inventorytest.NewSource(t)
	end := s.Upload("t", 0).End
	for gapEnd, ahead := range map[cluster.Offset]bool{0: false, end - 1: false, end: true} {
		p := newLoadedPartition(s.TP, s.Sizes())
		require.NoError(t, p.ReadObjects(t.Context(), s.Writer, announcingCatalog{}, gapEnd))
		require.Equal(t, ahead, p.Ahead, gapEnd)
		require.Equal(t, ahead, len(p.Segments) == 1, gapEnd)
	}
}

func TestUploadsGoOnWhereTheBatchOfTheLogStartBegins(t *testing.T) {
	p := newLoadedPartition(cluster.TopicPartition{}, manifest.Sizes{})
	p.Manifest = &manifest.Manifest{LogStart: 17, RemoteEnd: 15}
	require.EqualValues(t, 15, p.buildSegmentChain().BatchBase)
}

func TestOtherRetentionCountsOnlyUntilRestoredDisksAreRecovered(t *testing.T) {
	img, id := image.Empty(), inventorytest.TopicIDOf("t")
	apply := func(sequence uint64, records ...command.Record) {
		c := command.Command{Level: img.Level(), ControllerEpoch: 1, Sequence: sequence, Records: records}
		var err error
		img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, c)
		require.NoError(t, err)
	}
	do := func(records ...command.Record) { apply(img.Meta().Sequence+1, records...) }
	apply(0, command.ControllerStarted{Node: 1})
	do(command.ClusterCreated{ClusterID: "c"})
	do(image.Empty().BaseLevelRecords()...)
	do(command.BrokerRegistered{ID: 1})
	brokers := []cluster.BrokerID{1}
	first := command.NewPartition{Leader: 1, Replicas: brokers, ISR: brokers, Dirs: make([]cluster.DirectoryID, 1)}
	do(command.TopicCreated{ID: id, Name: "t", Partitions: 1, TieredByDefault: true},
		command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{first}})
	differs := func(key, value string) bool {
		p := newLoadedPartition(cluster.TopicPartition{Topic: id}, manifest.Sizes{})
		p.Manifest = &manifest.Manifest{Configs: map[string]string{key: value}}
		return p.HasOtherRetention(img)
	}

	require.False(t, differs("retention.ms", "-1"))
	do(image.RestoreRecords(1, request.RestoreNoticed)...)
	require.True(t, differs("retention.ms", "-1"))
	require.True(t, differs("deletion.protection", "true"))
	require.False(t, differs("segment.ms", "1000"))
	do(image.RestoreRecords(1, request.RestoreRecovered)...)
	require.False(t, differs("retention.ms", "-1"))
}
