package age

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
	"strandline/metadata/catalog"
)

// TestRemovingYearsOfObjectsEndsNoLease removes all objects of a topic on three brokers. The long form has 500,000
// objects and the default timeouts. The short form only shows that a trim of several steps ends on every broker.
func TestRemovingYearsOfObjectsEndsNoLease(t *testing.T) {
	if !kit.Long() {
		newOldCluster(t, 1, 2*catalog.MaxExpiredPerCommand+100).trim()
		return
	}
	c := newOldCluster(t, 1, 500_000)
	restore := c.save()
	c.trim()
	restore()
	c.remove("alter", "--config", "retention.ms=60000")
	restore()
	c.remove("delete")
	restore()
	c.remove("alter", "--config", "remote.storage.enable=false", "--config", "remote.log.delete.on.disable=true")
}

// Each partition fits one command here, but all ask at once.
func TestTrimmingManyPartitionsEndsNoLease(t *testing.T) {
	kit.OnlyLong(t)
	newOldCluster(t, 125, 4000).trim()
}

// oldCluster is three brokers that have recovered an aged bucket.
type oldCluster struct {
	*kit.Cluster
	t          *testing.T
	store      bucket
	partitions int32
}

func newOldCluster(t *testing.T, partitions int32, hours int) oldCluster {
	store := newBucket(t, partitions, hours, risingID)
	set := store.Properties()
	set["remote.manifest.interval.ms"] = "500"
	set["remote.object.delete.delay.ms"] = "500"
	set["remote.recovery.window.ms"] = "0"
	set["remote.log.manager.task.interval.ms"] = "200"
	set["auto.leader.rebalance.enable"] = "false"
	set["request.timeout.ms"] = "600000"
	c := oldCluster{kit.StartCluster(t, 3, set), t, store, partitions}
	c.run("tier", "recover", "--execute", "--accept-loss") // the bucket has no snapshot
	c.run("tier", "resume")
	c.CreateTopic("other", 3, 3)
	c.AwaitInSync(oldTopic, "other")
	return c
}

func (c oldCluster) run(args ...string) {
	out, stderr, code := c.Node(1).CLI("", against(c.Node(1), args...)...)
	require.Zero(c.t, code, "%v: %.2000s%s", args, out, stderr)
}

// save returns a function that puts the disks and the store back, which is much quicker than another recovery.
func (c oldCluster) save() (restore func()) {
	c.KillAll()
	restoreStore := c.store.Save()
	var copies []string
	for _, broker := range c.Nodes {
		dir := c.t.TempDir()
		require.NoError(c.t, os.CopyFS(dir, os.DirFS(broker.Dir)))
		copies = append(copies, dir)
	}
	restore = func() {
		c.KillAll()
		for i, broker := range c.Nodes {
			c.Wipe(int32(i + 1))
			require.NoError(c.t, os.CopyFS(broker.Dir, os.DirFS(copies[i])))
		}
		restoreStore()
		c.Start()
		c.AwaitInSync(oldTopic, "other")
	}
	restore()
	return restore
}

func (c oldCluster) trim() { c.remove("trim", "--execute", "--before", fmt.Sprint(c.store.hours)) }

// remove runs a subcommand of `strandline topic` on the old topic, and waits until its objects are gone.
func (c oldCluster) remove(command ...string) {
	t := c.t
	objects := int(c.partitions) * c.store.hours
	before := leadershipOf(c.Cluster)
	began := time.Now()
	c.run(append([]string{"topic", command[0], oldTopic}, command[1:]...)...)
	t.Logf("%v took %v", command, time.Since(began))
	if command[0] == "trim" {
		starts, err := kadm.NewClient(c.Client()).ListStartOffsets(t.Context(), oldTopic)
		require.NoError(t, err)
		for n := range c.partitions {
			require.EqualValues(t, c.store.hours, starts[oldTopic][n].Offset, "a trim answers after its last step")
		}
	}
	pace := time.Tick(250 * time.Millisecond)
	kit.Eventually(t, patience, "the objects are deleted, and every broker has forgotten them", func() bool {
		<-pace
		deleted, waiting := 0.0, 0.0
		for _, broker := range c.Nodes {
			deleted += broker.Metric("strandline_remote_objects_deleted_total")
			waiting += broker.Metric("strandline_remote_waiting_objects")
		}
		return int(deleted) >= objects && waiting == 0
	})
	t.Logf("%d objects were gone after %v", objects, time.Since(began))
	require.Zero(t, c.store.segments("tier/"))
	require.Equal(t, before, leadershipOf(c.Cluster))
}

// leadership holds what changes when a lease ends or a broker is fenced.
type leadership struct {
	leaseLapses  []float64 // by broker
	leaderEpochs []int32   // of another topic's partitions
}

func leadershipOf(c *kit.Cluster) (l leadership) {
	for _, broker := range c.Nodes {
		l.leaseLapses = append(l.leaseLapses, broker.Metric("strandline_lease_lapses_total"))
	}
	for _, p := range kit.PartitionsOf(c.Metadata(1), "other") {
		l.leaderEpochs = append(l.leaderEpochs, p.LeaderEpoch)
	}
	return l
}
