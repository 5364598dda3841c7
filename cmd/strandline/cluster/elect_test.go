package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	ops "strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/internal/cluster"
)

func TestTheLongestCopyIsChosen(t *testing.T) {
	for name, c := range map[string]struct {
		logs [][2]int // last epoch and end offset, on brokers 0, 1 and so on
		want cluster.BrokerID
	}{
		"epoch before offset":  {[][2]int{{3, 90}, {4, 50}}, 1},
		"offset within epoch":  {[][2]int{{4, 50}, {4, 51}, {4, 49}}, 1},
		"a tie":                {[][2]int{{4, 50}, {4, 50}}, 0},
		"a replaced disk":      {[][2]int{{-1, 0}, {0, 1}}, 1},
		"emptied by retention": {[][2]int{{2, 40}, {-1, 70}}, 1},
	} {
		var p report.Partition
		for id, log := range c.logs {
			p.Copies = append(p.Copies, report.SurvivingReplica{
				Broker:    cluster.BrokerID(id),
				LastEpoch: cluster.LeaderEpoch(log[0]),
				EndOffset: cluster.Offset(log[1]),
			})
		}
		e, err := chooseLeader(p, nil)
		require.NoError(t, err, name)
		require.Equal(t, c.want, e.Leader, name)
	}
}

func TestEverySilentReplicaHasToBeGivenUp(t *testing.T) {
	p := report.Partition{
		Topic:           "t",
		RemoteEndOffset: 9,
		Copies: []report.SurvivingReplica{
			{Broker: 1, Error: "down"}, {Broker: 2, Error: "down"}, {Broker: 3, EndOffset: 5},
		},
	}
	_, err := chooseLeader(p, []int32{1})
	require.ErrorContains(t, err, "--without 2")
	require.Equal(t, "cluster elect --all --without 1,2", ops.ElectCommandArgs([]report.Partition{p, p}))
	e, err := chooseLeader(p, []int32{1, 2})
	require.NoError(t, err)
	require.EqualValues(t, 9, e.LostFrom, "the tier keeps its part")

	p.Copies = p.Copies[:2]
	_, err = chooseLeader(p, []int32{1, 2})
	require.ErrorContains(t, err, "no replica can lead")
	require.Empty(t, ops.ElectCommandArgs([]report.Partition{p}))
}

func TestLastResortsNameProtectedTopics(t *testing.T) {
	p := report.Partition{
		Topic:     "ledger",
		Protected: true,
		Replicas:  []cluster.BrokerID{1, 2},
		Copies:    []report.SurvivingReplica{{Broker: 1}},
	}
	e, err := chooseLeader(p, nil)
	require.NoError(t, err)
	require.True(t, e.Protected)

	status := &report.Cluster{Partitions: []report.Partition{p, p, {Topic: "other", Replicas: p.Replicas}}}
	require.Equal(t, "; protected topics with a replica there: ledger",
		member{Node: report.Node{ID: 2}, status: status}.protectedTopicsNote())
	require.Empty(t, member{Node: report.Node{ID: 3}, status: status}.protectedTopicsNote())
}

func TestAnElectionReportsOnlyKnownLosses(t *testing.T) {
	for want, other := range map[string]report.SurvivingReplica{
		"no replica has records from offset 50 on, and it is unknown whether any were written": {
			LastEpoch: 4,
			EndOffset: 50,
		},
		"the records from offset 50 on are lost, which an earlier leader wrote to node 2":                {LastEpoch: 3, EndOffset: 51},
		"it is unknown whether there is more on node 2; if so, those records from offset 50 on are lost": {Error: "down"},
	} {
		other.Broker = 2
		copies := []report.SurvivingReplica{{Broker: 1, LastEpoch: 4, EndOffset: 50}, other}
		e, err := chooseLeader(report.Partition{Copies: copies}, []int32{2})
		require.NoError(t, err)
		require.Equal(t, want, e.lossText("are lost"))
	}
}
