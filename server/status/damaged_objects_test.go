package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/cluster"
)

func TestDamageShowsOnceWhicheverBrokerKnowsIt(t *testing.T) {
	ofReplica := report.DamagedObjects{Topic: "t", Partition: 0, Objects: 1, Error: "first"}
	ofOther := report.DamagedObjects{Topic: "t", Partition: 1, Objects: 3, Error: "second"}
	snapshot := report.DamagedObjects{Partition: -1, Objects: 1, Error: "snapshot"}
	rows := func() []report.TierPartition {
		return []report.TierPartition{
			{Topic: "t", Partition: 0, LastErrorFindings: findingsOf(report.CodeBadObject, "first")},
			{Topic: "t", Partition: 1},
		}
	}
	status := report.Tier{Partitions: rows()}
	mergeDamagedObjects(&status, map[cluster.BrokerID]report.Tier{
		1: {Partitions: rows(), Damage: []report.DamagedObjects{ofReplica, snapshot}},
		2: {Damage: []report.DamagedObjects{ofReplica, ofOther, snapshot, {Topic: "secret", Objects: 1, Error: "hidden"}}},
	}, func(topic string) bool { return topic != "t" })
	deriveTexts(&status)
	require.Equal(t, []report.DamagedObjects{ofReplica, snapshot, ofOther}, status.Damage)
	require.Equal(t, "first", status.Partitions[0].LastError)
	require.Equal(t, "second (and 2 more objects)", status.Partitions[1].LastError)
	require.Equal(t, []string{"snapshot"}, status.Store.Warnings)
}

func TestFailedReadsAreNoDamageAndHideNone(t *testing.T) {
	failed := report.Tier{Damage: []report.DamagedObjects{{Objects: 2, MayBeIntact: true, Error: "timeout"}}}
	damaged := report.Tier{Damage: []report.DamagedObjects{{Objects: 1, Error: "damaged"}}}
	merged := func(first, second report.Tier) []string {
		var status report.Tier
		mergeDamagedObjects(&status, map[cluster.BrokerID]report.Tier{1: first, 2: second}, hideEveryTopic)
		deriveTexts(&status)
		return status.Store.Warnings
	}
	require.Equal(t, []string{"the last read of an object failed, but it may be intact: timeout (and 1 more object)"},
		merged(failed, failed))
	require.Equal(t, []string{"damaged"}, merged(failed, damaged))
	require.Equal(t, []string{"damaged"}, merged(damaged, failed))
}
