package image

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

// TestGoldenEntries pins the stored entries of each level. A golden file is never changed.
func TestGoldenEntries(t *testing.T) {
	l := newLog(t)
	changes := []command.ConfigChange{{Key: "k", Value: "v"}}
	l.do(command.BrokerRegistered{ID: 1, Rack: "r", LogDirs: []cluster.DirectoryID{{1}}},
		command.ConfigsChanged{Kind: request.BrokerResource, Broker: 1, Changes: changes},
		command.GroupConfigsChanged{Group: "g", Changes: changes},
		created(1, 1), added(1, 0, 1, 1), created(2, 2), added(2, 0, 1, 2))
	golden(t, l.img, "testdata/level1.hex")

	node := command.NodeRegistered{Node: request.Node{ID: 2, Roles: []string{"broker"}, Address: "h:1", MaxLevel: 2}}
	l.refused("needs level 2", node)
	l.do(command.FeatureSet{Name: VersionFeature, Level: 2}, node,
		command.BrokerRegistered{ID: 2, Defaults: map[string]string{"k": "v"}},
		command.PartitionsChanged{Topic: tid(1), Changes: []command.PartitionChange{{
			PartitionEpoch: 1,
			Leader:         1,
			Layout: &command.Layout{
				Replicas:  []cluster.BrokerID{3, 1},
				Dirs:      []cluster.DirectoryID{{3}, {1}},
				Adding:    []cluster.BrokerID{3},
				Removing:  []cluster.BrokerID{1},
				OutOfSync: []command.Copy{{Broker: 3, Dir: cluster.DirectoryID{4}}},
				MinISR:    1,
			},
		}}})
	golden(t, l.img, "testdata/level2.hex")
	l.refused("below the finalised level", command.FeatureSet{Name: VersionFeature, Level: 1})
}

func golden(t *testing.T, img *Image, file string) {
	var text strings.Builder
	put, _ := Diff(Empty(), img).Entries()
	slices.SortFunc(put, func(a, b Entry) int { return bytes.Compare(a.Key, b.Key) })
	for _, e := range put {
		fmt.Fprintf(&text, "%x %x\n", e.Key, e.Value)
	}
	if os.Getenv("REWRITE_GOLDEN") != "" {
		require.NoError(t, os.WriteFile(file, []byte(text.String()), 0o644))
	}
	want, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, string(want), text.String())
}
