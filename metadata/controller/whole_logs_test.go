package controller

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

// wholeFleet has a topic with whole logs, whose only object is rewritten.
func wholeFleet(t *testing.T) *fleet {
	f := tieredFleet(t)
	f.must(with(setting(policyKey, "compact"), "local.retention.bytes", "-1"))
	start, swap := f.rewriteOfA()
	f.must(start)
	f.must(swap)
	require.EqualValues(t, 100, f.summary().Floor)
	return f
}

func (f *fleet) wholeOn(brokers ...cluster.BrokerID) request.WholeLogs {
	logs := request.WholeLogs{}
	for _, id := range brokers {
		logs[request.Replica{Partition: f.tp(), Broker: id}] = true
	}
	return logs
}

func TestWholeLogsReplaceTheirBackup(t *testing.T) {
	f := wholeFleet(t)
	replace := request.ReplaceBackup{Partition: f.tp(), WholeLogs: f.wholeOn(1, 2)}
	require.ErrorContains(t, f.ask(replace), "on broker 3")
	replace.WholeLogs, replace.LeaderEpoch = f.wholeOn(1, 2, 3), -1
	require.ErrorIs(t, f.ask(replace), request.ErrFencedLeaderEpoch)

	replace.LeaderEpoch = 0
	before := f.index
	f.must(replace)
	require.Equal(t, before+1, f.index, "one command")
	sum := f.summary()
	require.Equal(t, catalog.ImportEndUnknown, sum.ImportEnd)
	require.Equal(t, []int64{0, 2}, []int64{sum.LiveCount, sum.DeadCount})
	require.Zero(t, max(sum.LogStart, sum.Floor))

	f.must(request.BeginImport{Partition: f.tp(), End: 120})
	f.must(replace)
	require.EqualValues(t, 120, f.summary().ImportEnd, "a repeated request does not restart the import")
}

func TestATopicWithTailsKeepsItsObjects(t *testing.T) {
	f := wholeFleet(t)
	f.must(setting("local.retention.bytes", "1"))
	logs := f.wholeOn(1, 2, 3)
	require.ErrorContains(t, f.ask(request.ReplaceBackup{Partition: f.tp(), WholeLogs: logs}), "does not keep whole logs")
	off := f.switchOff(0, 0, 0)
	off.Resources[0].WholeLogs = logs
	require.ErrorContains(t, f.ask(off), "the only copy")
}

func TestAReplicaThatIsOutOfSyncIsNotWhole(t *testing.T) {
	f := wholeFleet(t)
	all := []cluster.BrokerID{1, 2, 3}
	id, found := f.wholeOn(all...).Lacking(f.tp(), all, []cluster.BrokerID{1, 3})
	require.True(t, found)
	require.EqualValues(t, 2, id)
}

func TestWholeLogsSwitchTheTierOffWithoutLoss(t *testing.T) {
	for _, policy := range []string{"compact", "delete"} {
		f := wholeFleet(t)
		off := with(f.switchOff(0, 0, 0), policyKey, policy)
		if policy == "compact" {
			off.Resources[0].WholeLogs = f.wholeOn(1, 3)
			require.ErrorContains(t, f.ask(off), "on broker 2")
		}
		off.Resources[0].WholeLogs = f.wholeOn(1, 2, 3)
		f.must(off)
		sum := f.summary()
		require.False(t, f.topic("t").Tiered || sum.Importing())
		require.Zero(t, sum.LiveCount)
		require.Zero(t, max(sum.LogStart, sum.Floor), policy)
	}
}
