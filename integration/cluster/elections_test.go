package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// ledger is a cluster of three with a topic t, of which each broker leads one partition.
type ledger struct {
	*kit.Cluster
	t      *testing.T
	values []string // acknowledged, in every partition
}

func newLedger(t *testing.T) *ledger {
	l := &ledger{Cluster: kit.StartCluster(t, 3, nil), t: t}
	l.CreateTopic("t", 3, -1)
	l.extend()
	return l
}

// extend waits for all replicas, writes to each partition and reads everything back.
func (l *ledger) extend() {
	l.t.Helper()
	l.AwaitInSync("t")
	more := kit.Numbered(fmt.Sprint(len(l.values)), 50)
	l.values = append(l.values, more...)
	for p := range int32(3) {
		l.Write("t", p, more...)
		require.Equal(l.t, l.values, l.Read("t", p, len(l.values)))
	}
}

// segment returns the path of a node's only segment of partition 0.
func (l *ledger) segment(id int32) string {
	return filepath.Join(l.Node(id).Dir, "logs", "t-0", "00000000000000000000.log")
}

func (l *ledger) bytes(id int32) []byte {
	data, err := os.ReadFile(l.segment(id))
	require.NoError(l.t, err)
	require.NotEmpty(l.t, data)
	return data
}

func TestAllKilledReturnInEveryOrder(t *testing.T) {
	l := newLedger(t)
	orders := [][3]int32{{1, 2, 3}, {3, 1, 2}, {2, 3, 1}, {1, 3, 2}, {2, 1, 3}, {3, 2, 1}}
	if !kit.Long() {
		orders = orders[:2] // the partitions have different leaders, so each sees another order
	}
	for _, order := range orders {
		l.KillAll()
		l.Node(order[0]).Spawn()
		l.Start(order[1])
		require.NoError(t, l.Node(order[0]).AwaitReady(kit.ClusterTimeout))
		l.Start(order[2])
		l.extend()
	}
}

func TestWipedLeaderCatchesUp(t *testing.T) {
	l := newLedger(t)
	wiped := l.Leader("t", 0)
	l.Wipe(wiped)
	l.Start()
	l.extend()
	require.NotEqual(t, wiped, l.Leader("t", 0))
	require.Equal(t, l.bytes(wiped%3+1), l.bytes(wiped))

	_, err := kadm.NewClient(l.Client()).ElectLeaders(t.Context(), kadm.ElectPreferredReplica, nil)
	require.NoError(t, err)
	l.Await("it leads again", func(m *kmsg.MetadataResponse) bool { return kit.PartitionsOf(m, "t")[0].Leader == wiped })
	l.extend()
}

func TestLastLeadersDiskReplaced(t *testing.T) {
	l := newLedger(t)
	last := l.Leader("t", 0)
	before := l.bytes(last)
	l.KillAll()
	l.Wipe(last)
	l.Start()
	l.Await("only the partition that it led is offline", func(m *kmsg.MetadataResponse) bool {
		p := kit.PartitionsOf(m, "t")
		return len(p) == 3 && p[0].Leader < 0 && len(p[1].ISR) == 3 && len(p[2].ISR) == 3
	})
	require.Equal(t, before, l.bytes(last%3+1))
	require.Equal(t, before, l.bytes((last+1)%3+1))
	_, stderr, code := l.Node(last).CLI("", "cluster", "elect", "--all")
	require.Zero(t, code, stderr)
	l.extend()

	// A folder that is gone from a disk that is still there does not lead either.
	last = l.Leader("t", 0)
	l.KillAll()
	require.NoError(t, os.RemoveAll(filepath.Dir(l.segment(last))))
	l.Start()
	l.extend()
}

func TestReplicationDefaults(t *testing.T) {
	c := kit.StartCluster(t, 3, nil)
	admin := kadm.NewClient(c.Client())
	_, err := admin.CreateTopic(t.Context(), 1, 4, nil, "four")
	require.ErrorIs(t, err, kerr.InvalidReplicationFactor)

	// A producer that never retries notices nothing of a growth from one replica to three.
	c.CreateTopic("grown", 1, 1)
	c.Write("grown", 0, kit.Numbered("old", 1000)...)
	producer := c.Client(kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.ProducerLinger(0),
		kgo.DefaultProduceTopic("grown"))
	var grown atomic.Bool
	failed := make(chan error, 1)
	go func() {
		var err error
		for err == nil && !grown.Load() {
			err = producer.ProduceSync(t.Context(), kgo.StringRecord("new")).FirstErr()
		}
		failed <- err
	}()
	_, err = admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"grown": {0: {1, 2, 3}}})
	require.NoError(t, err)
	c.Await("it has grown", func(m *kmsg.MetadataResponse) bool { return len(kit.PartitionsOf(m, "grown")[0].ISR) == 3 })
	described, err := admin.DescribeTopicConfigs(t.Context(), "grown")
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == "min.insync.replicas" && c.MaybeValue() == "2"
	}))
	grown.Store(true)
	require.NoError(t, <-failed)

	require.Zero(t, c.Node(3).Stop())
	made, err := admin.CreateTopic(t.Context(), 1, -1, nil, "t")
	require.NoError(t, err)
	require.EqualValues(t, 3, made.ReplicationFactor)
	require.Equal(t, "2", *made.Configs["min.insync.replicas"].Value)
	c.Write("t", 0, "one broker is down")
}
