package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/metadata/image"
)

type ids = []cluster.BrokerID

func TestTheLeaderIsBelievedFirst(t *testing.T) {
	p := &image.Partition{Leader: 3, Replicas: ids{1, 2, 3}, ISR: ids{2, 3}}
	require.Equal(t, ids{3, 2, 1}, replicasLeaderFirst(p))
	p.Leader = cluster.NoBroker
	require.Equal(t, ids{2, 3, 1}, replicasLeaderFirst(p))
}

func TestATierRowHasTheErrorsOfAllReplicas(t *testing.T) {
	p := &image.Partition{Leader: 1}
	now := report.Upload{NextUpload: "now"}
	rows := []report.TierPartition{
		{ReportedBy: 1, LastErrorFindings: findingsOf("any", "denied"), Upload: now},
		{ReportedBy: 2, LastErrorFindings: findingsOf("any", "denied"), Upload: now},
		{ReportedBy: 3, LastErrorFindings: findingsOf("any", "damaged")},
	}
	row := mergeTierRows(p, rows)
	require.Equal(t, "denied; broker 3: damaged", joinTexts(row.LastErrorFindings))
	require.Equal(t, now, row.Upload)
	require.False(t, row.LeaderMissing)

	row = mergeTierRows(p, rows[1:2])
	require.Equal(t, "its leader, broker 1, did not report it; the figures are those of broker 2; denied",
		joinTexts(row.LastErrorFindings))
	require.Zero(t, row.Upload, "a follower cannot predict an upload")
	require.True(t, row.LeaderMissing)
}

func TestAPartitionListsTheTailsOfAllReplicas(t *testing.T) {
	tails := []report.Tail{{Broker: 2, Reason: "of topic secret"}, {Broker: 3, Reason: "no room"}}
	row := mergeTierRows(&image.Partition{Leader: 1}, []report.TierPartition{
		{ReportedBy: 1}, {ReportedBy: 2, Tails: tails[:1]}, {ReportedBy: 3, Tails: tails[1:]},
	})
	require.Equal(t, tails, row.Tails)

	redacted := redactTier(func(string) bool { return false }, report.Tier{Partitions: []report.TierPartition{row}})
	require.NotContains(t, redacted.Partitions[0].Tails[0].Reason, "secret")
}

func TestTheStoreIsInOrderOnlyForAllBrokers(t *testing.T) {
	cache := report.Cache{Bytes: 1, LimitBytes: 10}
	good := report.Tier{Store: report.Store{OK: true, WarningFindings: findingsOf("any", "w")}, Cache: cache}
	all := mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: good, 2: good})
	require.Equal(t, good.Store, all.Store)
	require.Equal(t, report.Cache{Bytes: 2, LimitBytes: 20}, all.Cache)
	all = mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: good, 2: {}})
	require.False(t, all.Store.OK)
	require.Equal(t, "broker 2: the store has not answered yet", joinTexts(all.Store.LastErrorFindings))
	down := report.Tier{Store: report.Store{LastErrorFindings: findingsOf("any", "no route")}}
	all = mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: down, 2: good, 3: down})
	require.Equal(t, "brokers 1,3: no route", joinTexts(all.Store.LastErrorFindings))
}

func TestTheTextsOfAStatusHaveEachBrokersFindings(t *testing.T) {
	bubble(t, func(k *kit) {
		k.topic("shop", images.Healthy(1, 2))
		denied := []finding.Finding{finding.OfCause("no-access", "denied")}
		current := report.Tier{
			Store:      report.Store{LastErrorFindings: denied},
			Backup:     &report.Backup{MetadataFindings: denied},
			Partitions: []report.TierPartition{{Topic: "shop", ReportedBy: 1, LastErrorFindings: denied}},
		}
		deriveTexts(&current)
		k.answer(1, tierCall.method, current)
		noRoute := findingsOf("any", "no route")
		k.answer(2, tierCall.method, report.Tier{
			Store:  report.Store{LastErrorFindings: noRoute, WarningFindings: findingsOf("any", "no claim")},
			Backup: &report.Backup{MetadataFindings: noRoute},
			Partitions: []report.TierPartition{
				{Topic: "shop", ReportedBy: 2, LastErrorFindings: findingsOf("any", "a bad block")},
			},
			DeletionErrors: []string{"old: no route"},
			Undeleted:      findingsOf("any", "old: no route"),
		})
		status := fetch[report.Tier](k, report.TierPath)
		require.Equal(k, "broker 1: denied; broker 2: no route", status.Store.LastError)
		require.Equal(k, "broker 1: denied; broker 2: no route", status.Backup.MetadataError)
		require.Equal(k, "denied; broker 2: a bad block", status.Partitions[0].LastError)
		require.Equal(k, []string{"no claim"}, status.Store.Warnings)
		require.Equal(k, []string{"old: no route"}, status.DeletionErrors)

		require.Equal(k, status.DeletionErrors, finding.Texts(status.Undeleted))
		require.Equal(k, status.Store.Warnings, finding.Texts(status.Store.WarningFindings))
		require.Equal(k, "broker 1: "+finding.SeeStoreError, status.Backup.MetadataFindings[0].TextBelow("no-access"))
	})
}

func TestBytesReadBackAreSummed(t *testing.T) {
	all := mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: {ReadBackBytes: 3}, 2: {ReadBackBytes: 4}})
	require.EqualValues(t, 7, all.ReadBackBytes)
}
