package cluster

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

// windowCluster has a bucket with the default recovery window. Node 1 is only a controller, and node 2 only a broker.
type windowCluster struct {
	*kit.Cluster
	t     *testing.T
	store *kit.MinIO
	admin *kadm.Client
	// before has a time just before each topic's mistake.
	before map[string]string
}

func newWindowCluster(t *testing.T) *windowCluster {
	store := kit.StartMinIO(t, "events")
	set := map[string]string{
		"log.retention.check.interval.ms":     "100",
		"log.initial.task.delay.ms":           "100",
		"remote.log.manager.task.interval.ms": "100",
		"remote.manifest.interval.ms":         "100",
		"remote.object.delete.delay.ms":       "100",
	}
	maps.Copy(set, store.Properties("prod"))
	c := kit.NewCluster(t, 1, set)
	c.Node(1).Set("process.roles", "controller")
	c.Node(1).Set("listeners", "CONTROLLER://"+c.Site(1).Controller)
	broker := c.Add(map[string]string{"process.roles": "broker"})
	broker.Set("listeners", "PLAINTEXT://"+broker.Addr)
	return &windowCluster{Cluster: c, t: t, store: store, admin: kadm.NewClient(c.Client()), before: map[string]string{}}
}

func (c *windowCluster) run(format string, args ...any) string {
	c.t.Helper()
	stdout, stderr, code := c.Node(2).CLI("", strings.Fields(fmt.Sprintf(format, args...))...)
	require.Zero(c.t, code, "%s: %s%s", format, stdout, stderr)
	return stdout + stderr
}

func (c *windowCluster) restartAs(id int32, build string) {
	c.Node(id).Build = build
	c.Node(id).Restart(false)
}

// upload creates a topic that has three records in the store.
func (c *windowCluster) upload(topic string, configs ...string) {
	c.CreateTopic(topic, 1, 1, configs...)
	c.Write(topic, 0, kit.Numbered(topic, 3)...)
	c.run("tier flush %s", topic)
	c.before[topic] = fmt.Sprint("@", time.Now().UnixMilli())
}

// trim deletes a topic's records as any Kafka client does.
func (c *windowCluster) trim(topic string) {
	kit.Eventually(c.t, kit.ClusterTimeout, "the trim succeeds", func() bool {
		results, err := c.admin.DeleteRecords(c.t.Context(), kadm.OffsetsList{{Topic: topic, At: 3}}.Offsets())
		return err == nil && results.Error() == nil
	})
}

func (c *windowCluster) awaitEmptied(topic string) {
	kit.Eventually(c.t, kit.ClusterTimeout, "the records of "+topic+" are deleted", func() bool {
		starts, err := c.admin.ListStartOffsets(c.t.Context(), topic)
		return err == nil && starts[topic][0].Offset == 3
	})
}

func (c *windowCluster) segmentObjects() int {
	return len(slices.DeleteFunc(c.store.Keys("prod"), func(key string) bool { return !strings.HasSuffix(key, ".seg") }))
}

// awaitErasure uploads and deletes the records of a new topic, and waits until the store has only as many segments as
// before. The sweeper has then had its chance with the other topics too.
func (c *windowCluster) awaitErasure(topic string, kept int, deleteRecords func(topic string), configs ...string) {
	c.upload(topic, configs...)
	deleteRecords(topic)
	c.awaitEmptied(topic)
	kit.Eventually(c.t, kit.ClusterTimeout, "the objects of "+topic+" leave the store", func() bool {
		return c.segmentObjects() <= kept
	})
}

// awaitJournal waits until the default journal is open.
func (c *windowCluster) awaitJournal() {
	kit.Eventually(c.t, kit.ClusterTimeout, "the journal is written", func() bool {
		status := c.run("tier status")
		return strings.Contains(status, "journal: written every 10 s") && !strings.Contains(status, "journal is behind")
	})
}

func (c *windowCluster) requireRestorable(topics ...string) {
	var store []string
	for key, value := range c.store.Properties("prod") {
		store = append(store, "--set", key+"="+value)
	}
	for _, topic := range topics {
		c.awaitEmptied(topic)
		c.run(
			"topic restore %s --as-of %s --to %[1]s-back --execute %[3]s",
			topic,
			c.before[topic],
			strings.Join(store, " "),
		)
		require.Equal(c.t, kit.Numbered(topic, 3), c.Read(topic+"-back", 0, 3))
	}
}

// A mistake opens the window, whichever of the two releases has the controller or the broker. The default journal
// keeps neither from going back.
func TestMistakesDuringAnUpgradeCanBeUndone(t *testing.T) {
	previous, ok := kit.EarlierBuild(t, kit.PreviousRelease)
	if !ok {
		t.Skip("this checkout lacks the previous release")
	}
	t.Parallel()
	c := newWindowCluster(t)
	c.Start()
	var mistakes []string
	makeMistakes := func(mix string) {
		c.upload(mix + "-trim")
		c.upload(mix + "-typo")
		c.trim(mix + "-trim")
		require.Contains(
			t,
			c.run("topic alter %s-typo --config retention.ms=1", mix),
			"keeps what this change drops for 1 day",
		)
		c.awaitEmptied(mix + "-typo")
		mistakes = append(mistakes, mix+"-trim", mix+"-typo")
	}

	c.restartAs(1, previous)
	makeMistakes("old-controller")
	c.awaitJournal()
	c.restartAs(1, "")
	c.restartAs(2, previous)
	makeMistakes("old-broker")
	require.NotContains(t, c.run("tier status"), "journal: written", "the way back ends the default journal")
	c.restartAs(2, "")
	makeMistakes("upgraded")
	c.awaitJournal()

	// The windows of later topics are closed, and neither retention nor Kafka Streams opens them.
	c.awaitErasure("expiring", len(mistakes), func(string) {}, "retention.ms=2000")
	c.awaitErasure("app-count-repartition", len(mistakes), c.trim)
	c.upload("by-hand-repartition")
	require.Contains(t, c.run("topic trim by-hand-repartition --before end --execute"), "can be undone until")
	c.awaitErasure("app-sum-repartition", len(mistakes)+1, c.trim)

	c.upload("tier-off", "local.retention.ms=1")
	kit.Eventually(t, kit.ClusterTimeout, "the records are only in the store", func() bool {
		_, err := os.Stat(filepath.Join(c.Node(2).Dir, "logs", "tier-off-0", "00000000000000000000.log"))
		return err != nil
	})
	said := c.run("topic alter tier-off --config remote.storage.enable=false --config remote.log.delete.on.disable=true")
	require.Contains(t, said, "keeps what this change drops for 1 day")
	c.awaitErasure("app-max-repartition", len(mistakes)+2, c.trim)

	c.requireRestorable(append(mistakes, "by-hand-repartition", "tier-off")...)
}
