package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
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
		{ReportedBy: 1, LastError: "denied", Upload: now},
		{ReportedBy: 2, LastError: "denied", Upload: now},
		{ReportedBy: 3, LastError: "damaged"},
	}
	require.Equal(t, report.TierPartition{ReportedBy: 1, LastError: "denied; broker 3: damaged", Upload: now},
		mergeTierRows(p, rows))
	require.Equal(t, report.TierPartition{
		ReportedBy:    2,
		LeaderMissing: true,
		LastError:     "its leader, broker 1, did not report it; the figures are those of broker 2; denied",
	}, mergeTierRows(p, rows[1:2]), "a follower cannot predict an upload")
}

func TestTheStoreIsInOrderOnlyForAllBrokers(t *testing.T) {
	cache := report.Cache{Bytes: 1, LimitBytes: 10}
	good := report.Tier{Store: report.Store{OK: true, Warnings: []string{"w"}}, Cache: cache}
	all := mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: good, 2: good})
	require.Equal(t, good.Store, all.Store)
	require.Equal(t, report.Cache{Bytes: 2, LimitBytes: 20}, all.Cache)
	all = mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: good, 2: {}})
	require.False(t, all.Store.OK)
	require.Equal(t, "broker 2: the store has not answered yet", all.Store.LastError)
	down := report.Tier{Store: report.Store{LastError: "no route"}}
	require.Equal(t, "brokers 1,3: no route",
		mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: down, 2: good, 3: down}).Store.LastError)
}

func TestBytesReadBackAreSummed(t *testing.T) {
	all := mergeObjectStoreStatus(map[cluster.BrokerID]report.Tier{1: {ReadBackBytes: 3}, 2: {ReadBackBytes: 4}})
	require.EqualValues(t, 7, all.ReadBackBytes)
}
