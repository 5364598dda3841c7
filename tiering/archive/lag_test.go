package archive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

func TestOtherSettingsWinOverTheLag(t *testing.T) {
	why := func(key, value string) string {
		return UnboundedUploadLagReason(config.EffectiveTopic(config.Layers{
			Topic:           map[string]string{key: value},
			TieredByDefault: true,
		}))
	}
	require.Empty(t, why("remote.copy.lag.bytes", "100"), "remote.copy.lag.ms=0 uploads at once")
	for key, value := range map[string]string{
		"remote.storage.enable":   "false",
		"remote.log.copy.disable": "true",
		"remote.copy.lag.ms":      "5",
		"remote.copy.max.lag.ms":  "-1",
	} {
		require.Contains(t, why(key, value), key)
	}
}
