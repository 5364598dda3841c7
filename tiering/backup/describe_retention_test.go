package backup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestASnapshotHasTheLongestRetentionWhicheverBrokerWritesIt(t *testing.T) {
	longer := config.Broker{NodeID: 2, Static: map[string]string{"log.retention.hours": "8760"}}
	img := image.Empty()
	for i, record := range []command.Record{
		command.ControllerStarted{Node: 1},
		command.ClusterCreated{ClusterID: "abcdefghijklmnopqrstuv"},
		command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel},
		command.BrokerRegistered{
			ID:       2,
			Features: map[string]request.FeatureRange{image.VersionFeature: {Min: 1, Max: image.BaseLevel}},
			Defaults: longer.SharedDefaults(),
		},
	} {
		c := command.Command{
			Level:           command.Level,
			ControllerEpoch: 1,
			Sequence:        uint64(i),
			Records:         []command.Record{record},
		}
		var err error
		img, _, err = img.Apply(image.Position{Index: img.Index() + 1, Term: 1}, c)
		require.NoError(t, err)
	}
	require.Equal(t, "31536000000", SnapshotOf(img, config.Broker{NodeID: 1}).TopicDefaults["log.retention.ms"])
}
