package status

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/metadata/access"
	"strandline/server/status/timeline"
)

func TestAHistoryNeedsEveryLeader(t *testing.T) {
	bubble(t, func(k *kit) {
		shop := k.topic("shop", images.Healthy(1), images.Healthy(2)).Topic.String()
		mixed := k.topic("mixed", images.Healthy(1), images.Healthy(3)).Topic.String()
		k.topic("offline", leaderless(1))
		k.answer(1, historyMethod, ledHistories{Topics: map[string]ledHistory{
			shop:  {1, timeline.History{OldestRemoteOnlyMs: 10, NewestRemoteOnlyMs: 40, RemoteOnlyBytes: 7}},
			mixed: {1, timeline.History{OldestLocalMs: 20}},
		}})
		k.answer(
			2,
			historyMethod,
			ledHistories{Topics: map[string]ledHistory{shop: {1, timeline.History{OldestLocalMs: 30}}}},
		)

		all := fetch[report.Histories](k, report.HistoryPath)
		want := report.History{OldestMs: 10, OnDisksSinceMs: 40, RemoteOnlyBytes: new(int64(7))}
		require.Equal(k, map[string]report.History{"shop": want}, all.Topics)
		require.Equal(k, []report.UnansweredBroker{{Broker: 3, Error: errMethodNotServed.Error()}}, all.Unanswered)
		require.Empty(k, fetch[report.Histories](k, report.HistoryPath+"?topic=shop").Unanswered, "only leaders are asked")

		k.mayDescribe(map[access.ResourceType]string{access.Topic: "shop"})
		want.RemoteOnlyBytes = nil
		require.Equal(k, report.Histories{Topics: map[string]report.History{"shop": want}},
			fetch[report.Histories](k, report.HistoryPath))
		k.mayDescribe(map[access.ResourceType]string{access.Topic: "mixed"})
		require.Equal(
			k,
			report.Histories{Topics: map[string]report.History{}},
			fetch[report.Histories](k, report.HistoryPath),
		)
	})
}

func TestAnExpiryCountsThePartitionsThatItLacks(t *testing.T) {
	bubble(t, func(k *kit) {
		k.topic("shop", images.Healthy(1), images.Healthy(2), images.Healthy(2), images.Healthy(3))
		k.answer(1, expiryMethod, ledExpiry{Partitions: 1, Bytes: 5, UntilMs: 30})
		k.answer(2, expiryMethod, ledExpiry{Partitions: 1, Bytes: 2, UntilMs: 20, Unfinished: true})
		const path = report.ExpiryPath + "?topic=shop&set=retention.ms%3D"
		all := fetch[report.Expiry](k, path+"1000")
		require.Equal(k, report.Deleted{Bytes: 7, UntilMs: 30}, all.Deleted)
		require.Equal(k, 2, all.MissingPartitions)
		require.True(k, all.Unfinished)
		require.Equal(k, http.StatusBadRequest, k.get(path+"soon").Status)
		k.mayDescribe(map[access.ResourceType]string{access.Topic: "shop"})
		require.Equal(k, http.StatusForbidden, k.get(path+"1000").Status)
	})
}

func TestChangedConfigsLeaveTheTopicsOwnAlone(t *testing.T) {
	own := map[string]string{"retention.ms": "9", "segment.ms": "5"}
	changed, err := changedConfigs(own, []string{"retention.bytes=1"}, []string{"retention.ms"})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"retention.bytes": "1", "segment.ms": "5"}, changed)
	require.Equal(t, map[string]string{"retention.ms": "9", "segment.ms": "5"}, own)
}
