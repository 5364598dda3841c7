package operating

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestOneBrokersFileDoesNotShortenTheTier(t *testing.T) {
	t.Parallel()
	d := newDesk(t, map[string]string{
		"remote.store.url":                    "file://" + t.TempDir(),
		"remote.log.manager.task.interval.ms": "200",
		"log.retention.check.interval.ms":     "200",
		"log.initial.task.delay.ms":           "0",
		"log.retention.hours":                 "8760",
	}, "", "", "")
	d.Start(1, 2, 3)
	d.CreateTopic("ledger", 3, 1)
	d.CreateTopic("witness", 3, 1)
	d.CreateTopic("plain", 3, 1, "remote.storage.enable=false")
	client := d.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, topic := range []string{"ledger", "witness", "plain"} {
		for p := range int32(3) {
			old := &kgo.Record{Topic: topic, Partition: p, Timestamp: time.Now().Add(-30 * 24 * time.Hour)}
			require.NoError(t, client.ProduceSync(t.Context(), old).FirstErr())
		}
	}
	d.run("tier flush --timeout 2m")
	awaitRecords := func(topic string, want int64) {
		t.Helper()
		kit.Eventually(t, kit.ClusterTimeout, topic+" has the expected records", func() bool {
			starts, err := kadm.NewClient(client).ListStartOffsets(t.Context(), topic)
			left := int64(3)
			starts.Each(func(o kadm.ListedOffset) { left -= o.Offset })
			return err == nil && starts.Error() == nil && left == want
		})
	}
	lowerKey := func(id int32) {
		d.Node(id).Set("log.retention.hours", "48")
		d.Node(id).Restart(false)
		d.awaitHealth()
	}

	lowerKey(3)
	d.run("topic alter witness --config retention.ms=1000")
	awaitRecords("witness", 0) // so each broker has also looked at ledger
	awaitRecords("ledger", 3)
	require.Regexp(t, "Needs attention.*log.retention.ms is 172800000 on node 3 and 31536000000 on node 1,2"+
		".*cluster config set.*cluster forget", d.run("cluster status --check"))
	described, _, _ := d.Node(3).CLI("", "topic", "describe", "ledger")
	require.Regexp(t, "retention.ms +31536000000", described)

	lowerKey(2)
	awaitRecords("plain", 3)
	awaitRecords("ledger", 3)
	lowerKey(1)
	awaitRecords("ledger", 0)
	awaitRecords("plain", 0)
	for _, s := range d.Nodes {
		require.Regexp(t, "WARN.*log.retention.ms changes from 31536000000 to 172800000.*deletion.protection", s.Log())
	}
	require.NotContains(t, d.run("cluster status"), "retention")
}

func TestALoneBrokerRefusesAFileThatHasLostItsRetention(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{
		"remote.store.url":          "file://" + t.TempDir(),
		"remote.recovery.window.ms": "3600000",
		"log.retention.hours":       "8760",
		"offsets.retention.minutes": "43200",
	})
	mustRun(t, s, "topic create ledger")
	s.Restart(false)
	require.NotContains(t, s.Log(), "keeps less")

	s.Set("log.retention.hours", "-")
	s.Set("offsets.retention.minutes", "-")
	s.Kill()
	s.Spawn()
	require.Equal(t, 2, s.Wait(time.Minute))
	require.Regexp(t, "lost log.retention.hours=8760.*ledger.*=31536000000.*log.retention.ms=604800000", s.Log())
	s.Set("log.retention.ms", "604800000")
	s.MustStart()
	require.Regexp(
		t,
		"WARN.*from 31536000000 to 604800000.*applies unless.*topic restore.*deletion.protection",
		s.Log(),
	)
	require.Regexp(t, "WARN.*offsets.retention.minutes changes from 43200 to 10080", s.Log())
	require.NotRegexp(t, "43200 to 10080.*(topic restore|deletion.protection)", s.Log())
}

func TestAStoppedBrokersFileCountsUntilItIsForgotten(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 1, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	keeper := c.Add(map[string]string{"log.cleanup.policy": "compact", "remote.recovery.window.ms": "3600000"})
	c.Start()
	keeper.Stop()
	s := c.Node(1)
	mustRun(t, s, "topic create ledger --replication-factor 1")
	require.Regexp(t, `\nretention.ms +-1 +\(suspended`, mustRun(t, s, "topic describe ledger"))
	status := mustRun(t, s, "cluster status")
	require.Contains(t, status, "log.cleanup.policy is compact on node 2 and delete on node 1")
	require.Contains(t, status, "remote.recovery.window.ms is 0 on node 1 and 3600000 on node 2")

	var warning string
	kit.Eventually(t, kit.ClusterTimeout, "the broker is forgotten", func() bool {
		var code int
		_, warning, code = s.CLI("", "cluster", "forget", "2")
		return code == 0
	})
	require.Regexp(t, "warning: .*log.cleanup.policy changes.*window.ms changes from 3600000 to 0", warning)
	require.Regexp(t, `\nretention.ms +604800000`, mustRun(t, s, "topic describe ledger"))
	require.Regexp(t, "WARN.*window.ms changes from 3600000 to 0", s.Log())
}

func TestAChangeOfTheDefaultIsComparedWithTheLongestFile(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 3, map[string]string{"log.retention.ms": "3600000"})
	c.Node(3).Set("log.retention.ms", "86400000")
	c.Start()
	change := func(args string) string {
		out, errOut, code := c.Node(1).CLI("", strings.Fields("cluster config "+args)...)
		require.Zero(t, code, errOut)
		return out + errOut
	}
	require.Regexp(t, `from .*86400000.* to .*7200000`, change("set log.retention.ms=7200000 --node 1"))
	require.NotContains(t, change("unset log.retention.ms --node 1"), "changes from")
	said := change("set log.retention.ms=60000")
	require.Equal(t, 1, strings.Count(said, "changes from"), said)
	require.NotContains(t, said, "3600000")
}
