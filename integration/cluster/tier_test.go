package cluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

const (
	tierTopic = "events"
	// A tierBatch has 20 values of about 1 KB, and a segment holds three batches.
	tierBatch    = 20
	tierSegments = "internal.segment.bytes=65536"
)

// tiered is a cluster with short tier timers, and the values written to tierTopic.
type tiered struct {
	*kit.Cluster
	t      *testing.T
	admin  *kadm.Client
	values map[int32][]string
	size   int // of a value
}

func newTiered(t *testing.T, store map[string]string) *tiered {
	set := map[string]string{
		"log.retention.check.interval.ms":     "100",
		"log.initial.task.delay.ms":           "100",
		"log.segment.delete.delay.ms":         "100",
		"remote.log.manager.task.interval.ms": "100",
		"remote.manifest.interval.ms":         "300",
		"remote.object.delete.delay.ms":       "200",
		"remote.recovery.window.ms":           "0",
		"remote.upload.deadline.ms":           "3000",
	}
	maps.Copy(set, store)
	c := kit.NewCluster(t, 3, set)
	return &tiered{Cluster: c, t: t, admin: kadm.NewClient(c.Client()), values: map[int32][]string{}, size: 1000}
}

func tierFolder(dir string) map[string]string {
	return map[string]string{"remote.store.url": "file://" + dir}
}

func (ti *tiered) write(partition int32, batches int) {
	for range batches {
		values := kit.Numbered(strconv.Itoa(len(ti.values[partition]))+strings.Repeat("x", ti.size), tierBatch)
		ti.Write(tierTopic, partition, values...)
		ti.values[partition] = append(ti.values[partition], values...)
	}
}

func (ti *tiered) requireAllReadable() {
	ti.t.Helper()
	for partition, want := range ti.values {
		require.True(ti.t, slices.Equal(want, ti.Read(tierTopic, partition, len(want))), "partition %d", partition)
	}
}

// assign gives a partition these replicas and makes the first one its leader.
func (ti *tiered) assign(partition int32, replicas ...int32) {
	ti.t.Helper()
	moved, err := ti.admin.AlterPartitionAssignments(ti.t.Context(),
		kadm.AlterPartitionAssignmentsReq{tierTopic: {partition: replicas}})
	require.NoError(ti.t, err)
	require.NoError(ti.t, moved.Error())
	ti.Await("the partition has moved", func(m *kmsg.MetadataResponse) bool {
		p := kit.PartitionsOf(m, tierTopic)[partition]
		if p.Leader != replicas[0] {
			_, _ = ti.admin.ElectLeaders(ti.t.Context(), kadm.ElectPreferredReplica,
				kadm.TopicsSet{tierTopic: {partition: {}}})
		}
		return p.Leader == replicas[0] && slices.Equal(p.Replicas, replicas) && len(p.ISR) == len(replicas)
	})
}

// localBases returns the base offsets of a replica's segment files, in order.
func (ti *tiered) localBases(node, partition int32) (bases []int64) {
	entries, _ := os.ReadDir(filepath.Join(ti.Node(node).Dir, "logs", tierTopic+"-"+strconv.Itoa(int(partition))))
	for _, e := range entries {
		if base, err := strconv.ParseInt(strings.TrimSuffix(e.Name(), ".log"), 10, 64); err == nil {
			bases = append(bases, base)
		}
	}
	return bases
}

// awaitTrimmed waits until the nodes keep only their active segments, and at most one
// that reaches past the tier's end.
func (ti *tiered) awaitTrimmed(nodes ...int32) {
	ti.t.Helper()
	for partition := range ti.values {
		kit.Eventually(ti.t, kit.ClusterTimeout, "every replica has dropped what the tier holds", func() bool {
			return !slices.ContainsFunc(nodes, func(node int32) bool {
				bases := ti.localBases(node, partition)
				return len(bases) == 0 || len(bases) > 2 || bases[0] == 0
			})
		})
	}
}

// remoteEnds checks that the live segments touch, and returns where each partition's end.
func (ti *tiered) remoteEnds(node int32) map[int32]int64 {
	ti.t.Helper()
	out, stderr, code := ti.Node(node).CLI("", "tier", "ls", tierTopic, "-o", "json")
	require.Zero(ti.t, code, stderr)
	ends := map[int32]int64{}
	for line := range strings.Lines(out) {
		var s struct {
			Partition              int32
			BaseOffset, LastOffset int64
			State                  string
		}
		require.NoError(ti.t, json.Unmarshal([]byte(line), &s))
		if s.State == "live" {
			require.Equal(ti.t, ends[s.Partition], s.BaseOffset, out)
			ends[s.Partition] = s.LastOffset + 1
		}
	}
	return ends
}

// The leader has every record locally too, so it is the new replica that chooses the
// tier. RP-09: that replica then answers for epochs that it never held.
func TestFourthBrokerCopiesOnlyWhatIsNotTiered(t *testing.T) {
	c := newTiered(t, tierFolder(t.TempDir()))
	c.Start()
	c.CreateTopic(tierTopic, 1, 3, tierSegments)
	epochEnds := map[int32]int64{1000: -1}
	for i := range int32(5) {
		c.assign(0, i%3+1, (i+1)%3+1, (i+2)%3+1)
		c.write(0, 12)
		epochEnds[kit.PartitionsOf(c.Metadata(1), tierTopic)[0].LeaderEpoch] = int64(len(c.values[0]))
	}
	active := slices.Max(c.localBases(2, 0))
	kit.Eventually(t, kit.ClusterTimeout, "all sealed segments are tiered", func() bool {
		return c.remoteEnds(2)[0] >= active
	})
	total := float64(kit.FileBytes(t, filepath.Join(c.Node(2).Dir, "logs", tierTopic+"-0"), ".log"))

	fourth := c.Add(nil)
	c.Start(4)
	c.assign(0, 4, 2, 1)
	received := fourth.Metric("strandline_replication_received_bytes_total")
	t.Logf("%.0f of %.0f bytes (%.1f %%) passed between brokers", received, total, 100*received/total)
	require.Positive(t, received)
	require.Less(t, received, 0.06*total)
	c.requireAllReadable()
	for epoch, want := range epochEnds {
		got, err := c.admin.OffsetForLeaderEpoch(t.Context(), kadm.OffsetForLeaderEpochRequest{tierTopic: {0: epoch}})
		require.NoError(t, err)
		require.NoError(t, got[tierTopic][0].Err)
		require.Equal(t, want, got[tierTopic][0].EndOffset, "epoch %d", epoch)
	}

	// A replica that falls behind the leader's local log also skips to the tier's end.
	require.Zero(t, c.Node(1).Stop())
	_, stderr, code := fourth.CLI("", "topic", "alter", tierTopic, "--config", "local.retention.bytes=1")
	require.Zero(t, code, stderr)
	c.write(0, 15)
	c.awaitTrimmed(2, 4)
	c.Start(1)
	c.AwaitInSync(tierTopic)
	require.Less(t, c.Node(1).Metric("strandline_replication_received_bytes_total"), 0.12*total)

	// It serves remote records as a follower.
	fetched := kit.Dial(t, c.Node(1).Addr)
	kit.Eventually(t, kit.ClusterTimeout, "a follower serves offset 0", func() bool {
		p := fetched.Call(kit.Fetch(11, tierTopic, 0, 0, 1<<20)).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		require.Zero(t, p.ErrorCode)
		return strings.Contains(string(p.RecordBatches), c.values[0][0])
	})
	for _, s := range c.Nodes {
		require.NotContains(t, s.Log(), "level=ERROR")
	}
}

// TI-25, TI-35 and TI-15. Uploads are slow, so leaders move while they run, and each
// broker rolls at a size of its own.
func TestLeadersMoveDuringUploads(t *testing.T) {
	partitions, rounds := int32(2), int32(2)
	if kit.Long() {
		partitions, rounds = 20, 7
	}
	store := kit.StartMinIO(t, "tier")
	proxy := kit.StartProxy(t, store.Addr)
	set := store.Properties("c")
	set["remote.store.endpoint"] = "http://" + proxy.Addr
	set["log.level"] = "debug"
	c := newTiered(t, set)
	c.size = 15_000
	for i, s := range c.Nodes {
		s.Set("log.segment.bytes", strconv.Itoa(1<<20+i*tierBatch*c.size))
	}
	c.Start()
	c.CreateTopic(tierTopic, partitions, 3, "local.retention.bytes=1")
	var down atomic.Bool
	proxy.Set(func(r *http.Request) kit.Fault {
		switch segment := strings.HasSuffix(r.URL.Path, ".seg"); {
		case down.Load() || (segment && rand.N(20) == 0):
			return kit.Fault{Status: http.StatusServiceUnavailable}
		case segment && r.Method == http.MethodPut:
			return kit.Fault{Delay: 60 * time.Millisecond, LoseAnswer: rand.N(20) == 0}
		}
		return kit.Fault{}
	})
	c.assign(0, 1, 2, 3)
	c.write(0, 4)
	c.awaitTrimmed(1, 2, 3) // the others seal where the leader does, although their segments have room
	for i := int32(1); i <= rounds; i++ {
		for p := range partitions {
			c.write(p, 4+int(p%3))
			c.assign(p, i%3+1, (i+1)%3+1, (i+2)%3+1)
		}
		c.requireAllReadable()
	}
	c.awaitTrimmed(1, 2, 3)
	require.Len(t, c.remoteEnds(1), int(partitions))
	c.requireAllReadable()

	// Another prefix is refused, and so is the same bucket name at an endpoint that lacks the objects.
	elsewhere := kit.StartProxy(t, store.Addr)
	elsewhere.Set(func(*http.Request) kit.Fault { return kit.Fault{Status: http.StatusNotFound, Code: "NoSuchKey"} })
	fourth := c.Add(nil)
	c.requireRefused(4, "s3://tier/other", 2)
	fourth.Set("remote.store.endpoint", "http://"+elsewhere.Addr)
	c.requireRefused(4, "s3://tier/c", 2)

	// Neither a failover nor a deletion needs the store, or the broker that would sweep.
	c.assign(0, 1, 2, 3)
	c.write(0, 4)
	down.Store(true)
	c.Node(1).Kill()
	c.write(0, 1)
	_, err := c.admin.DeleteTopic(t.Context(), tierTopic)
	require.NoError(t, err)
	down.Store(false)
	kit.Eventually(t, kit.ClusterTimeout, "the topic's objects are gone", func() bool {
		return !slices.ContainsFunc(store.Keys("c/"), func(key string) bool {
			return !strings.HasPrefix(key, "c/owner/") && !strings.Contains(key, "/backup/")
		})
	})
}

// The log start lies inside a batch and past the tier's end when the wiped broker
// returns. Later the same broker wins an unclean election with a log that is too short.
func TestWipedAndUncleanLeadersContinueTheTier(t *testing.T) {
	dir := t.TempDir()
	c := newTiered(t, tierFolder(dir))
	c.Start()
	c.CreateTopic(tierTopic, 1, 2, tierSegments, "local.retention.bytes=1", "min.insync.replicas=1",
		"unclean.leader.election.enable=true")
	c.assign(0, 2, 3)
	deleted := 0
	deleteAllBut := func(kept int) {
		old := kit.Files(t, dir, ".seg")
		require.NotEmpty(t, old)
		gone := len(c.values[0]) - kept
		deleted, c.values[0] = deleted+gone, c.values[0][gone:]
		result, err := c.admin.DeleteRecords(t.Context(), kadm.Offsets{
			tierTopic: {0: {Topic: tierTopic, At: int64(deleted)}},
		})
		require.NoError(t, err)
		require.NoError(t, result.Error())
		kit.Eventually(t, kit.ClusterTimeout, "the expired objects are gone", func() bool {
			left := slices.Collect(maps.Keys(kit.Files(t, dir, ".seg"))) // the trim has sealed the last batch
			return len(left) == 1 && strings.Contains(left[0], fmt.Sprintf("%020d", deleted/tierBatch*tierBatch))
		})
	}
	c.write(0, 8)
	c.awaitTrimmed(2, 3)
	deleteAllBut(5)
	c.Wipe(3)
	c.Start(3)
	c.assign(0, 3, 2)
	c.write(0, 9)
	c.awaitTrimmed(2, 3)
	c.requireAllReadable()

	require.Zero(t, c.Node(3).Stop())
	c.write(0, 9)
	kit.Eventually(t, kit.ClusterTimeout, "all sealed segments are tiered", func() bool {
		return len(c.localBases(2, 0)) == 1
	})
	c.values[0] = c.values[0][:int(c.localBases(2, 0)[0])-deleted]
	c.Node(2).Kill()
	c.Start(3)
	c.write(0, 8)
	c.Start(2)
	c.AwaitInSync(tierTopic)
	c.awaitTrimmed(2, 3)
	c.requireAllReadable()
	deleteAllBut(5)
	c.assign(0, 2, 3)
	c.requireAllReadable()
}
