package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// upgradedFleet starts a controller on the metadata that an earlier release has left at a level.
func upgradedFleet(t *testing.T, level cluster.FeatureLevel, stored ...command.Record) *fleet {
	f := &fleet{world: newWorld(t, nil), stored: map[string][]byte{}}
	f.quiet, f.applied = true, f.store
	f.term++
	founding := []command.Record{
		command.ControllerStarted{Node: 1},
		command.ClusterCreated{ClusterID: "c"},
		command.FeatureSet{Name: image.VersionFeature, Level: level},
	}
	require.NoError(t, f.apply(command.Command{
		Level:           level,
		ControllerEpoch: cluster.ControllerEpoch(f.term),
		Records:         slices.Concat(founding, stored),
	}))
	before := f.index
	f.newController()
	require.Equal(t, before+1, f.index, "one command does it all")
	require.Equal(t, image.BaseLevel, f.img.Level())
	return f
}

func TestANewClusterBeginsAtTheBaseLevel(t *testing.T) {
	f := newFleet(t, 1)
	require.Equal(t, image.BaseLevel, f.img.Level())
	require.False(t, f.img.Clustered())
	f.hasTransactionVersion(2)
}

func TestTheRaiseKeepsTheTransactionVersion(t *testing.T) {
	for _, row := range []struct{ level, stored, want cluster.FeatureLevel }{
		{1, 0, 2}, {2, 0, 2}, {2, -1, 1}, {2, -2, 0}, {3, 0, 0}, {3, 1, 1}, {8, 2, 2}, {9, 1, 1},
	} {
		f := upgradedFleet(t, row.level,
			command.FeatureSet{Name: image.TransactionFeature, Level: row.stored},
			command.FeatureSet{Name: "strandline.founded.at.4"})
		f.hasTransactionVersion(row.want)
		require.Equal(t,
			map[string]cluster.FeatureLevel{image.VersionFeature: image.BaseLevel, image.TransactionFeature: row.want},
			f.img.ClientVisibleFeatures())
	}
}

func TestTheRaiseRemovesOnlyAWindowThatHadNoEffect(t *testing.T) {
	for level, want := range map[cluster.FeatureLevel]time.Duration{
		1: time.Hour, 7: time.Hour, 8: time.Second, 9: time.Second,
	} {
		f := upgradedFleet(t, level, command.ConfigsChanged{
			Kind:    request.BrokerResource,
			Broker:  cluster.NoBroker,
			Changes: []command.ConfigChange{{Key: config.RecoveryWindowKey, Value: "1000"}, {Key: minISRKey, Value: "2"}},
		})
		require.Equal(t, want, f.img.RecoveryWindow(time.Hour), "level %d", level)
		require.Equal(t, "2", f.img.BrokerConfig(cluster.NoBroker)[minISRKey])
	}
}

func TestAStoredRegistrationHoldsNothingBack(t *testing.T) {
	gone := request.Node{ID: 7, Version: "0.2", MaxLevel: 2}
	f := upgradedFleet(t, 2, command.NodeRegistered{Node: gone})
	require.True(t, f.img.Clustered())
	f.must(request.ChangeAccess{Rows: []access.Row{readACL("t", access.Allow).Row()}})

	gone.Demoted = true
	f.must(request.RegisterNode{Node: gone})
	f.must(request.UnregisterBroker{Broker: 7})
	require.ErrorContains(t, f.ask(request.RegisterNode{Node: gone}), "node 7 supports level 2")
}

func TestTheFirstUseOfTheKeyIndexRaisesTheLevel(t *testing.T) {
	create := func(name, value string, validateOnly bool) request.Request {
		return request.CreateTopics{ValidateOnly: validateOnly, Topics: []request.NewTopic{
			{Name: name, Partitions: 1, Replication: 1, Configs: map[string]string{config.KeyIndexKey: value}},
		}}
	}
	alter := func(kind request.ConfigResourceKind, name, key string) func(bool) request.Request {
		return func(validateOnly bool) request.Request {
			return request.AlterConfigs{ValidateOnly: validateOnly, Resources: []request.AlterConfig{
				{Kind: kind, Name: name, Ops: []request.ConfigOp{{Key: key, Value: "true"}}},
			}}
		}
	}
	for name, use := range map[string]func(validateOnly bool) request.Request{
		"a new topic": func(validateOnly bool) request.Request { return create("new", "TRUE", validateOnly) },
		"a topic":     alter(request.TopicResource, "old", config.KeyIndexKey),
		"the default": alter(request.BrokerResource, "", config.KeyIndexDefaultKey),
	} {
		t.Run(name, func(t *testing.T) {
			f := newFleet(t, 1)
			voter := request.Node{ID: 7, Roles: []string{config.RoleController}, MaxLevel: image.BaseLevel}
			f.must(request.RegisterNode{Node: voter})
			f.must(create("old", "false", false))
			for _, validateOnly := range []bool{true, false} {
				require.ErrorContains(t, f.ask(use(validateOnly)), "these nodes lack: 7. Upgrade them to 0.18")
			}

			voter.MaxLevel = image.NewestLevel
			f.must(request.RegisterNode{Node: voter})
			f.must(use(true))
			require.Equal(t, image.BaseLevel, f.img.Level())
			f.must(use(false))
			require.Equal(t, image.NewestLevel, f.img.Level())
		})
	}
}
