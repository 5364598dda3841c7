package image

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

func TestANodeThatLacksTheNewestLevelHoldsItBack(t *testing.T) {
	img := Empty()
	img.meta.Features = map[string]cluster.FeatureLevel{VersionFeature: NewestLevel - 1}
	img.brokers = []*Broker{{ID: 3, Features: map[string]request.FeatureRange{VersionFeature: {Max: NewestLevel - 1}}}}
	_, err := img.NewestLevelRecords("This feature")
	require.ErrorIs(t, err, request.ErrUnsupportedFeatureLevel)
	require.ErrorContains(t, err, "these nodes lack: 3. Upgrade them to "+command.ReleaseOf(NewestLevel))

	img.brokers[0].Features = SupportedFeatures()
	records, err := img.NewestLevelRecords("This feature")
	require.NoError(t, err)
	require.Equal(t, []command.Record{command.FeatureSet{Name: VersionFeature, Level: NewestLevel}}, records)

	img.meta.Features[VersionFeature] = NewestLevel
	records, err = img.NewestLevelRecords("This feature")
	require.NoError(t, err)
	require.Empty(t, records)
}
