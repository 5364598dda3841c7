package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/request"
)

func TestWhichReleasesAreTooOld(t *testing.T) {
	self := &nodeInfo{Node: request.Node{ID: 1, Version: "0.3.0-own", MaxLevel: 10}}
	for version, old := range map[string]bool{
		"0.16.0": true, "v0.16.9": true, "0.16.0-dev": true, "0.16.0-dev+0b3b13a91234-dirty": true, "v0.9.0": true,
		"0.17.0": false, "v0.17.0": false, "0.17.0-dev": false, "0.17.0-dev+874e3e9c": false, "0.100.0": false,
		"v1.2.3": false, "9071d784": false, "03051cac": false, "": false, "0.3.0-own": false,
	} {
		err := checkRelease(self, &nodeInfo{Node: request.Node{ID: 2, Version: version, MaxLevel: 10}})
		require.Equal(t, old, isPermanent(err), version)
	}
	require.Error(t, checkRelease(self, &nodeInfo{Node: request.Node{ID: 2, Version: "dev", MaxLevel: 9}}))
}
