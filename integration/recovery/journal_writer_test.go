package recovery

import (
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func hasJournal(m *kit.MinIO) bool {
	return slices.ContainsFunc(m.Keys(""), func(key string) bool { return strings.Contains(key, "journal/") })
}

func TestTheJournalIsOnByDefaultAndFollowsItsKey(t *testing.T) {
	t.Parallel()
	m := kit.StartMinIO(t, "tier")
	s := startSite(t, 1, m.Properties("t"))
	s.CreateTopic("orders", 2, 1)
	s.CreateTopic("slow", 1, 1, "remote.copy.max.lag.ms=7200000")
	s.fill("orders", 2, 3, "a")
	require.Contains(t, s.run("tier", "status"), "journal: written every 10 s")

	s.run("cluster", "config", "set", "remote.journal.interval.ms=200")
	kit.Eventually(t, kit.ClusterTimeout, "the journal has every record", func() bool {
		return s.tier("orders").Backup.UnsavedRecords == 0 && s.Node(1).Metric("strandline_remote_unsaved_records") == 0
	})
	status := s.run("tier", "status")
	require.Contains(t, status, "journal: written every 200 ms")
	require.Contains(t, status, "not in the journal: slow: remote.copy.max.lag.ms is above an hour")
	require.Positive(t, s.tier("orders").Cost.Items[0].PerMonth, "the bill has its storage")
	require.EqualValues(t, 1, s.Node(1).Metric("strandline_remote_journal_uncovered_topics"))
	advice, _, _ := s.try("doctor")
	require.NotContains(t, advice, "no-journal")

	s.run("cluster", "config", "set", "remote.journal.interval.ms=0")
	require.Contains(t, s.run("tier", "status"), "journal: off")
	require.True(t, hasJournal(m), "no segment has its records yet")

	s.run("cluster", "config", "set", "remote.recovery.window.ms=0", "--yes")
	s.run("cluster", "config", "unset", "remote.journal.interval.ms")
	s.run("topic", "delete", "orders", "--wait")
	require.False(t, hasJournal(m))
	require.NotContains(t, s.run("tier", "status"), "journal")
}

func TestBrokersThatStopTogetherLeaveEveryRecordInTheJournal(t *testing.T) {
	t.Parallel()
	set := kit.StartMinIO(t, "tier").Properties("t")
	set["remote.journal.interval.ms"] = "3600000"
	old := startSite(t, 3, set)
	old.CreateTopic("orders", 3, 3)
	old.CreateTopic("single", 3, 1)
	kit.Eventually(t, kit.ClusterTimeout, "every broker has started its journal", func() bool {
		return !old.tier("orders").Journal.Behind
	})
	old.fill("orders", 3, 3, "a")
	old.fill("single", 3, 3, "a")
	want := old.records("orders", "single")
	for _, n := range old.Nodes {
		n.Signal(syscall.SIGTERM)
	}
	for _, n := range old.Nodes {
		require.Zero(t, n.Wait(kit.ClusterTimeout))
	}

	s := startSite(t, 3, set)
	s.recover("--execute")
	require.Equal(t, want, s.records("orders", "single"))
}
