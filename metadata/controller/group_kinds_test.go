package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestShareAndStreamsGroupsAreOnByDefault(t *testing.T) {
	f := newFleet(t, 2)
	shown := func() []cluster.FeatureLevel {
		return []cluster.FeatureLevel{
			f.img.ClientVisibleFeatures()[image.ShareFeature], f.img.ClientVisibleFeatures()[image.StreamsFeature],
		}
	}
	off := updates(request.FeatureUpdate{Name: image.ShareFeature, Level: 0, Type: request.FeatureSafeDowngrade})
	on := updates(request.FeatureUpdate{Name: image.ShareFeature, Level: 2, Type: request.FeatureUpgrade})
	require.Equal(t, []cluster.FeatureLevel{2, 1}, shown())
	f.must(off)
	require.Equal(t, []cluster.FeatureLevel{0, 1}, shown())
	f.must(on)
	require.Equal(t, []cluster.FeatureLevel{2, 1}, shown())
	require.Zero(t, f.img.Features()[image.ShareFeature], "the stored value is relative to the default")
}
