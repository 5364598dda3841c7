package watch_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit/images"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

type withoutController struct{ *images.Builder }

func (withoutController) Submit(context.Context, request.Request) (request.Result, error) {
	return nil, request.ErrNotController
}

func TestATrimNeedsTheControllerOnlyIfTheWindowMayBeClosed(t *testing.T) {
	w := withoutController{images.New(t)}
	open := func(tiered bool) error { return watch.OpenRecoveryWindow(t.Context(), w, &image.Topic{Tiered: tiered}) }
	bucket, _, err := config.ParseBroker(map[string]string{"remote.store.url": "s3://b/p"})
	require.NoError(t, err)
	features := image.SupportedFeatures()
	features[image.OpeningsFeature] = request.FeatureRange{}
	w.AddBroker(command.BrokerRegistered{ID: 1, Features: features, Defaults: bucket.SharedDefaults()})
	w.Apply(image.KnownOpeningsRecords(1)...)
	require.ErrorIs(t, open(true), request.ErrNotController)
	require.NoError(t, open(false))

	w.Apply(command.ConfigsChanged{
		Kind:    request.BrokerResource,
		Broker:  -1,
		Changes: []command.ConfigChange{{Key: config.RecoveryWindowKey, Value: "0"}},
	})
	require.NoError(t, open(true))
}
