package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

var startUpdate = request.FeatureUpdate{
	Name:  image.VersionFeature,
	Level: image.TransactionsLevel,
	Type:  request.FeatureUpgrade,
}

func versionUpdate(level cluster.FeatureLevel, kind request.FeatureUpdateType) request.FeatureUpdate {
	return request.FeatureUpdate{Name: image.TransactionFeature, Level: level, Type: kind}
}

func updates(u ...request.FeatureUpdate) request.UpdateFeatures {
	return request.UpdateFeatures{Updates: u}
}

func (f *fleet) hasTransactions(version cluster.FeatureLevel, started bool) {
	f.t.Helper()
	f.newController()
	gotVersion, gotStarted := f.img.TransactionVersion()
	require.Equal(f.t, version, gotVersion)
	require.Equal(f.t, started, gotStarted)
	require.Equal(f.t, version, f.img.ClientVisibleFeatures()[image.TransactionFeature])
	require.True(f.t, started ||
		f.img.Features()[image.TransactionFeature] <= 0, "earlier builds must see the feature off")
}

func TestTransactionVersionBeforeAndAfterTheStart(t *testing.T) {
	f := newFleet(t, 1)
	f.hasTransactions(2, false)
	require.ErrorContains(t, f.ask(updates(versionUpdate(1, request.FeatureUpgrade))), "Can't downgrade")
	require.ErrorContains(t, f.ask(updates(versionUpdate(3, request.FeatureUpgrade))), "only supports versions 0-2")
	for _, started := range []bool{false, true} {
		f.must(updates(versionUpdate(0, request.FeatureSafeDowngrade)))
		f.hasTransactions(0, started)
		f.must(updates(versionUpdate(2, request.FeatureUpgrade)))
		f.hasTransactions(2, started)
		f.must(updates(versionUpdate(1, request.FeatureSafeDowngrade)))
		f.must(request.UpdateFeatures{Updates: []request.FeatureUpdate{startUpdate}, ValidateOnly: true})
		f.hasTransactions(1, started)
		f.must(updates(startUpdate))
		f.hasTransactions(1, true)
	}
	f.boot(1)
	require.False(t, f.img.Clustered())
	f.join(2)
	require.True(t, f.img.Clustered())
	f.hasTransactions(1, true)

	f = newFleet(t, 1)
	f.must(updates(startUpdate, versionUpdate(0, request.FeatureSafeDowngrade)))
	f.hasTransactions(0, true)
}

func TestTransactionsWaitForEveryNode(t *testing.T) {
	f := newFleet(t, 2)
	// without a broker
	old := request.RegisterNode{Node: request.Node{ID: 7, Version: "0.2", MaxLevel: image.ClusterLevel}}
	f.must(old)
	require.Zero(t, f.img.ClientVisibleFeatures()[image.TransactionFeature])
	require.ErrorContains(t, f.ask(updates(startUpdate)), "upgrade node 7 (version 0.2)")
	require.ErrorContains(t, f.ask(updates(versionUpdate(2, request.FeatureUpgrade))), "upgrade node 7 (version 0.2)")
	f.must(request.UnregisterBroker{Broker: 7})
	f.must(updates(startUpdate))
	f.hasTransactions(2, true)
	require.True(t, f.img.Clustered())
	require.ErrorContains(t, f.ask(old), "node 7 supports level 2")
}

func TestRestoredTransactionLogStartsTransactions(t *testing.T) {
	f := newFleet(t, 1)
	f.must(request.RestoreTopics{
		Broker: 1,
		Topics: []request.RestoredTopic{{ID: cluster.NewTopicID(), Name: "__transaction_state", Partitions: 1}},
	})
	f.hasTransactions(2, true)
}

func TestEveryFormatLevelAboveThatOfAClusterIsDescribed(t *testing.T) {
	for level := image.ClusterLevel + 1; level <= command.Level; level++ {
		require.Contains(t, formatLevels, level)
	}
}
