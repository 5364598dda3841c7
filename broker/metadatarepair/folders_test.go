package metadatarepair

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/watch"
)

// onePartition is metadata whose catalog has the summary, or no entry if that is nil.
type onePartition struct {
	fixedImage
	summary *catalog.Summary
}

type oneSummary struct {
	watch.Catalog
	summary *catalog.Summary
}

func (o onePartition) Catalog() watch.Catalog { return oneSummary{summary: o.summary} }

func (o oneSummary) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	if o.summary == nil {
		return catalog.Summary{}, false
	}
	return *o.summary, true
}

func imageWithTopic(t *testing.T, id cluster.TopicID, tiered bool) *image.Image {
	img, brokers := image.Empty(), []cluster.BrokerID{1}
	first := command.NewPartition{Leader: 1, Replicas: brokers, ISR: brokers, Dirs: make([]cluster.DirectoryID, 1)}
	for i, records := range [][]command.Record{
		{command.ControllerStarted{Node: 1}},
		{command.ClusterCreated{ClusterID: "c"}},
		{
			command.BrokerRegistered{ID: 1},
			command.TopicCreated{ID: id, Name: "t", Partitions: 1, TieredByDefault: tiered},
			command.PartitionsAdded{Topic: id, Total: 1, Partitions: []command.NewPartition{first}},
		},
	} {
		c := command.Command{Level: img.Level(), ControllerEpoch: 1, Sequence: uint64(i), Records: records}
		var err error
		img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, c)
		require.NoError(t, err)
	}
	return img
}

func TestWhichLogsBeginAboveTheirUploads(t *testing.T) {
	tp, fs := cluster.TopicPartition{Topic: cluster.TopicID{1}}, disktest.NewCrash(1)
	require.NoError(t, disk.EnsureDir(fs, "/t-0"))
	require.NoError(t, disk.WriteFileAtomic(fs, "/t-0/00000000000000000020.log", nil))
	for name, c := range map[string]struct {
		tiered       bool
		summary      *catalog.Summary
		checkpointed cluster.Offset
		gapEnd       cluster.Offset
	}{
		"uploaded":                  {true, &catalog.Summary{RemoteEnd: 20}, 0, 0},
		"an upload is missing":      {true, &catalog.Summary{RemoteEnd: 10}, 20, 20},
		"deleted":                   {true, &catalog.Summary{RemoteEnd: 10, LogStart: 20}, 0, 0},
		"no upload is known":        {true, nil, 0, 20},
		"deleted before any upload": {true, nil, 20, 0},
		"untiered":                  {false, nil, 0, 0},
	} {
		r := &Repairer{
			cfg: Config{
				FS:       fs,
				Metadata: onePartition{fixedImage{img: imageWithTopic(t, tp.Topic, c.tiered)}, c.summary},
				Logger:   slog.New(slog.DiscardHandler),
			},
			survey: logdir.Inventory{
				Folders: map[cluster.TopicPartition]logdir.FoundFolder{tp: {Path: "/t-0", LogStart: c.checkpointed}},
			},
		}
		require.Equal(t, c.gapEnd, r.Gaps()[tp], name)
	}
}
