package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func versionUpdate(level cluster.FeatureLevel, kind request.FeatureUpdateType) request.FeatureUpdate {
	return request.FeatureUpdate{Name: image.TransactionFeature, Level: level, Type: kind}
}

func updates(u ...request.FeatureUpdate) request.UpdateFeatures {
	return request.UpdateFeatures{Updates: u}
}

func (f *fleet) hasTransactionVersion(version cluster.FeatureLevel) {
	f.t.Helper()
	f.newController()
	require.Equal(f.t, version, f.img.TransactionVersion())
	require.Equal(f.t, version, f.img.ClientVisibleFeatures()[image.TransactionFeature])
}

func TestChangingTheTransactionVersion(t *testing.T) {
	f := newFleet(t, 1)
	require.ErrorContains(t, f.ask(updates(versionUpdate(1, request.FeatureUpgrade))), "Can't downgrade")
	require.ErrorContains(t, f.ask(updates(versionUpdate(3, request.FeatureUpgrade))), "only supports versions 0-2")
	f.must(updates(versionUpdate(0, request.FeatureSafeDowngrade)))
	f.hasTransactionVersion(0)
	f.must(updates(versionUpdate(2, request.FeatureUpgrade)))
	f.hasTransactionVersion(2)
	f.must(updates(versionUpdate(1, request.FeatureSafeDowngrade)))
	f.join(2)
	f.hasTransactionVersion(1)
}
