package controller

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestRecoveryWindowAtRunTimeWaitsForEveryNode(t *testing.T) {
	const hour = config.RecoveryWindowKey + "=3600000"
	f := newFleet(t, 2).on(1, 2)
	f.must(request.AlterConfigs{Resources: []request.AlterConfig{editBroker("", hour)}, ValidateOnly: true})
	require.ErrorContains(t, f.alter(editBroker("1", hour))[0], "for one broker")
	require.Error(t, f.alter(editBroker("", config.RecoveryWindowKey+"=-1"))[0])

	f.must(request.RegisterNode{Node: request.Node{ID: 7, Version: "0.7", MaxLevel: image.AttachLevel}})
	refusal := f.alter(editBroker("", hour))[0]
	require.ErrorContains(t, refusal, "level 8 of strandline.version on every node: upgrade node 7")
	require.Equal(t, time.Minute, f.img.RecoveryWindow(time.Minute))

	f.must(request.UnregisterBroker{Broker: 7})
	require.NoError(t, f.alter(editBroker("", hour))[0])
	require.Equal(t, image.UpkeepLevel, f.img.Level())
	require.Equal(t, time.Hour, f.img.RecoveryWindow(time.Minute))
	require.NoError(t, f.alter(editBroker("", config.RecoveryWindowKey+"=0"))[0])
	require.Zero(t, f.img.RecoveryWindow(time.Minute))
}
