package configs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheReadyLineNamesTheDefaultTierOnlyIfATopicUsesIt(t *testing.T) {
	t.Parallel()
	n := with(t, "remote.store.url=", "log.remote.storage.enable=")
	require.Equal(t, "off", n.Ready.Tier)
	n.create(1, "remote.storage.enable=true")
	n.Restart(false)
	require.Contains(t, n.Ready.Tier, "/data/tier")
}
