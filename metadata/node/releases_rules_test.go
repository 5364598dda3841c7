package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestWhichReleasesAreTooOld(t *testing.T) {
	self := &nodeInfo{Node: request.Node{ID: 1, Version: "0.3.0-own", MaxLevel: 9}}
	for version, old := range map[string]bool{
		"0.14.0": true, "v0.14.9": true, "0.14.0-dev": true, "0.14.0-dev+afd6530b1234-dirty": true, "v0.9.0": true,
		"0.15.0": false, "v0.15.0": false, "0.15.0-dev": false, "0.15.0-dev+9071d784": false, "0.100.0": false,
		"v1.2.3": false, "9071d784": false, "03051cac": false, "": false, "0.3.0-own": false,
	} {
		err := checkRelease(self, &nodeInfo{Node: request.Node{ID: 2, Version: version, MaxLevel: 9}})
		require.Equal(t, old, isPermanent(err), version)
	}
	require.Error(t, checkRelease(self, &nodeInfo{Node: request.Node{ID: 2, Version: "dev", MaxLevel: 8}}))
}

func TestWhatAControllerOfThePreviousReleaseIsAsked(t *testing.T) {
	imageAt := func(level cluster.FeatureLevel, stored ...command.Record) *image.Image {
		records := []command.Record{
			command.ControllerStarted{Node: 1},
			command.FeatureSet{Name: image.VersionFeature, Level: level},
			command.NodeRegistered{Node: request.Node{ID: 1, MaxLevel: 9}},
		}
		c := command.Command{Level: level, ControllerEpoch: 1, Records: append(records, stored...)}
		img, _, err := image.Empty().Apply(image.Position{Index: 1, Term: 1}, c)
		require.NoError(t, err)
		return img
	}
	window := command.ConfigsChanged{
		Kind:    request.BrokerResource,
		Broker:  cluster.NoBroker,
		Changes: []command.ConfigChange{{Key: config.RecoveryWindowKey, Value: "1"}},
	}
	gone := command.NodeRegistered{Node: request.Node{ID: 7, MaxLevel: 8}}
	remove := request.AlterConfigs{Resources: []request.AlterConfig{{
		Kind: request.BrokerResource,
		Ops:  []request.ConfigOp{{Key: config.RecoveryWindowKey, Op: request.ConfigDelete}},
	}}}
	raise := request.UpdateFeatures{Updates: []request.FeatureUpdate{
		{Name: image.VersionFeature, Level: 9, Type: request.FeatureUpgrade},
	}}
	for img, want := range map[*image.Image][]request.Request{
		imageAt(2):               {raise},
		imageAt(7, window):       {remove, raise},
		imageAt(8, window):       {raise},
		imageAt(9, window, gone): nil,
	} {
		requests, err := baseLevelRequests(img)
		require.NoError(t, err)
		require.Equal(t, want, requests, "level %d", img.Level())
	}
	_, err := baseLevelRequests(imageAt(2, gone))
	require.True(t, isPermanent(err))
	require.ErrorContains(t, err, "node 7 last ran version 0.8")
}
