package image

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/request"
)

func TestTheWindowAndOffsetsOfReleaseElevenAreUnknown(t *testing.T) {
	img := Empty()
	register := func(b *Broker) {
		b.Features = map[string]request.FeatureRange{VersionFeature: {Max: BaseLevel}}
		img.brokers = append(img.brokers, b)
		img.limits = img.resolveLimits()
	}
	register(&Broker{ID: 1, Defaults: map[string]string{"voters": "3"}})
	require.Len(t, img.Limits()[config.AgeLimit], 1)
	require.Empty(t, img.Limits()[config.WindowLimit])
	require.Equal(t, time.Minute, img.OffsetsRetention(time.Minute))

	newer := config.Broker{Static: map[string]string{config.RecoveryWindowKey: "60000"}}
	register(&Broker{ID: 2, Defaults: newer.SharedDefaults()})
	require.False(t, img.Limits().Differ(config.WindowLimit))
	require.Equal(t, 7*24*time.Hour, img.OffsetsRetention(time.Minute))
	require.Equal(t, time.Minute, img.RecoveryWindow(0))
	require.Equal(t, time.Hour, img.RecoveryWindow(time.Hour))
}
