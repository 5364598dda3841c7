package metadatarepair

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

func (oneSummary) DeletedTopics() []catalog.DeletedTopic { return nil }

func TestANewerCheckpointDeletesOnlyATopicWithoutAFolder(t *testing.T) {
	tp := cluster.TopicPartition{Topic: cluster.TopicID{1}}
	folder := map[cluster.TopicPartition]logdir.FoundFolder{tp: {Topic: "t", Index: 3}}
	for name, c := range map[string]struct {
		checkpoint uint64
		folders    map[cluster.TopicPartition]logdir.FoundFolder
		stays      bool
	}{
		"an older checkpoint":             {2, nil, true},
		"a newer checkpoint":              {9, nil, false},
		"a newer checkpoint and a folder": {9, folder, true},
	} {
		r := &Repairer{
			cfg: Config{
				Metadata:   onePartition{fixedImage: fixedImage{img: imageWithTopic(t, tp.Topic, false)}},
				FoundIndex: 3,
			},
			saved:  checkpoint{Index: c.checkpoint},
			survey: logdir.Inventory{Folders: c.folders},
		}
		require.Equal(t, c.stays, r.planTopics().topics["t"] != nil, name)
	}
}
