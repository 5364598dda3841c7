package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/request"
)

func TestRecoveryWindowAtRunTime(t *testing.T) {
	const hour = config.RecoveryWindowKey + "=3600000"
	f := newFleet(t, 2).on(1, 2)
	f.must(request.AlterConfigs{Resources: []request.AlterConfig{editBroker("", hour)}, ValidateOnly: true})
	require.ErrorContains(t, f.alter(editBroker("1", hour))[0], "for one broker")
	require.Error(t, f.alter(editBroker("", config.RecoveryWindowKey+"=-1"))[0])
	require.Equal(t, time.Minute, f.img.RecoveryWindow(time.Minute))

	require.NoError(t, f.alter(editBroker("", hour))[0])
	require.Equal(t, time.Hour, f.img.RecoveryWindow(time.Minute))
	require.NoError(t, f.alter(editBroker("", config.RecoveryWindowKey+"=0"))[0])
	require.Zero(t, f.img.RecoveryWindow(time.Minute))
}
