package image

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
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

func TestOnlyAWindowThatIsSetCoversCompactedTopicsAndClosedWindows(t *testing.T) {
	const day, unset = 24 * time.Hour, "-"
	for name, c := range map[string]struct {
		store, own, other string
		plain, compacted  time.Duration
	}{
		"a bucket":               {"s3://b/p", unset, unset, day, 0},
		"a folder":               {"file:///d", unset, unset, 0, 0},
		"no store":               {"", unset, unset, 0, 0},
		"switched off":           {"gs://b", "0", "0", 0, 0},
		"the default, written":   {"s3://b/p", "86400000", unset, day, day},
		"in another file":        {"s3://b/p", unset, "3600000", day, time.Hour},
		"switched off elsewhere": {"s3://b/p", unset, "0", day, 0},
	} {
		parse := func(window string) *config.Broker {
			file := map[string]string{"remote.store.url": c.store, config.RecoveryWindowKey: window}
			if window == unset {
				delete(file, config.RecoveryWindowKey)
			}
			b, _, err := config.ParseBroker(file)
			require.NoError(t, err, name)
			return &b
		}
		own, img := parse(c.own), Empty()
		features := map[string]request.FeatureRange{VersionFeature: {Max: BaseLevel}}
		img.brokers = []*Broker{
			{ID: 1, Features: features, Defaults: own.SharedDefaults()},
			{ID: 2, Features: features, Defaults: parse(c.other).SharedDefaults()},
		}
		img.limits = img.resolveLimits()
		for _, node := range []*config.Broker{own, {}} { // also as a controller without keys sees it
			require.Equal(t, c.plain, img.RecoveryWindowOf(config.CleanupDelete, node), name)
			require.Equal(t, c.compacted, img.RecoveryWindowOf(config.CleanupCompact|config.CleanupDelete, node), name)
		}
		id, now := cluster.TopicID{1}, time.Unix(1e9, 0)
		require.Equal(t, c.plain, img.PresentRecoveryWindow(id, config.CleanupDelete, own, now), "%s, in an upgrade", name)
		features[OpeningsFeature] = request.FeatureRange{}
		img.configs = map[cluster.BrokerID]map[string]string{openingsPseudoBroker: {openingsEpochKey: "0"}}
		img.meta.ControllerEpoch = 0
		require.Equal(t, c.compacted, img.PresentRecoveryWindow(id, config.CleanupDelete, own, now), "%s, closed", name)
	}
}

func TestTheDefaultsThatAnEarlierLoneBrokerStoredAreRead(t *testing.T) {
	img, lone := Empty(), &Broker{ID: 1, Incarnation: cluster.IncarnationID{1}}
	img.configs = map[cluster.BrokerID]map[string]string{
		loneDefaultsPseudoBroker: {"log.retention.ms": "-1", loneIncarnationKey: lone.Incarnation.String()},
	}
	static, known := img.StaticRetentionDefaults(lone)
	require.True(t, known)
	require.Equal(t, map[string]string{"log.retention.ms": "-1"}, static)

	_, known = img.StaticRetentionDefaults(&Broker{ID: 1, Incarnation: cluster.IncarnationID{2}})
	require.False(t, known)
}
