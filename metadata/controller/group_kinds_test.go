package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestShareAndStreamsGroupsAreOnWithoutARaise(t *testing.T) {
	f := newFleet(t, 2)
	shown := func() []cluster.FeatureLevel {
		return []cluster.FeatureLevel{
			f.img.ClientVisibleFeatures()[image.ShareFeature], f.img.ClientVisibleFeatures()[image.StreamsFeature],
		}
	}
	off := updates(request.FeatureUpdate{Name: image.ShareFeature, Level: 0, Type: request.FeatureSafeDowngrade})
	on := updates(request.FeatureUpdate{Name: image.ShareFeature, Level: 2, Type: request.FeatureUpgrade})
	f.must(node7OfLevel4)
	require.Equal(t, []cluster.FeatureLevel{0, 0}, shown())
	require.ErrorContains(t, f.ask(on), "upgrade node 7")

	f.must(request.UnregisterBroker{Broker: 7})
	require.Equal(t, []cluster.FeatureLevel{2, 1}, shown())
	f.must(off)
	require.Equal(t, []cluster.FeatureLevel{0, 1}, shown())
	f.must(on)
	require.Equal(t, []cluster.FeatureLevel{2, 1}, shown())
	require.Zero(t, f.img.Features()[image.ShareFeature], "an earlier build can still register")
	require.Equal(t, image.ClusterLevel, f.img.Level())
}
