package configs

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// autoRebalance needs a broker without its share.
func autoRebalance(t *testing.T) {
	p := newPlane(t, nil)
	p.submit(request.RegisterNode{Node: request.Node{ID: 2}})
	p.submit(request.CreateTopics{
		Topics: []request.NewTopic{{
			Name:        "t",
			Partitions:  -1,
			Replication: -1,
			Assignment:  [][]cluster.BrokerID{{1}, {1}},
		}},
	})
	require.Empty(t, p.Image().Movement().Moving)
	p.set(way{kind: ofBroker, key: "auto.rebalance.enable"}, "true")
	kit.Eventually(t, waitTimeout, "a partition moves", func() bool { return len(p.Image().Movement().Moving) == 1 })
}

func autoRebalanceBy(t *testing.T) {
	p := newPlane(t, map[string]string{"auto.rebalance.enable": "true"})
	p.submit(request.RegisterNode{Node: request.Node{ID: 2}})
	state := func() string { return p.submit(request.DescribeMoves{}).(request.MovesStatus).AutoState }
	require.Empty(t, state())
	p.set(way{kind: ofBroker, key: "auto.rebalance.by"}, "load")
	kit.Eventually(t, waitTimeout, "the controller asks for figures", func() bool { return state() == "measuring" })
}

func loadWindow(t *testing.T) {
	n := with(t, "load.window.ms=86400000")
	n.create(1)
	partial := func() bool {
		out, stderr, code := kit.Run(kit.Binary(t), "cluster", "load", "-b", n.Addr)
		require.Zero(t, code, stderr)
		return strings.Contains(out, "less than the window")
	}
	kit.Eventually(t, waitTimeout, "the replica is new", partial)
	n.mustAlter(ofBroker, "", "load.window.ms=1000")
	kit.Eventually(t, waitTimeout, "the replica has been measured for a window", func() bool { return !partial() })
}

// autoReplace needs a broker that is gone.
func autoReplace(t *testing.T) {
	p := newPlane(t, map[string]string{"auto.rebalance.enable": "true"})
	p.submit(request.RegisterNode{Node: request.Node{ID: 2}})
	p.fenced(2, true)
	drains := func() []request.DrainStatus { return p.submit(request.DescribeMoves{}).(request.MovesStatus).Drains }
	require.Empty(t, drains())
	p.set(way{kind: ofBroker, key: "auto.rebalance.replace.after.ms"}, "100")
	kit.Eventually(t, waitTimeout, "the broker counts as gone", func() bool {
		return slices.Equal(drains(), []request.DrainStatus{{Broker: 2, Automatic: true}})
	})
}

func cordons(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	refused(t, "must be entries of log.dirs", "cordoned.log.dirs="+one)
	n := with(t, "log.dirs="+one+","+two, "cordoned.log.dirs="+one)
	cordoned := func() (dirs []string) {
		for _, d := range ask[*kmsg.DescribeLogDirsResponse](n, &kmsg.DescribeLogDirsRequest{Version: 5}).Dirs {
			if d.IsCordoned {
				dirs = append(dirs, d.Dir)
			}
		}
		return dirs
	}
	require.Equal(t, []string{one}, cordoned())
	topic := n.create(4)
	found, err := filepath.Glob(filepath.Join(two, topic+"-*"))
	require.NoError(t, err)
	require.Len(t, found, 4)
	move := &kmsg.AlterReplicaLogDirsRequest{Version: 2}
	move.Dirs = []kmsg.AlterReplicaLogDirsRequestDir{{
		Dir: one, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: topic, Partitions: []int32{0}}},
	}}
	require.Equal(t, kerr.InvalidReplicaAssignment.Code,
		ask[*kmsg.AlterReplicaLogDirsResponse](n, move).Topics[0].Partitions[0].ErrorCode)

	require.Equal(t, kerr.InvalidRequest.Code, n.alter(ofBroker, "1", "cordoned.log.dirs=/elsewhere").ErrorCode)
	require.Equal(t, kerr.InvalidRequest.Code, n.alter(ofBroker, "1", "cordoned.log.dirs=*,"+one).ErrorCode)
	require.Equal(t, kerr.InvalidRequest.Code, n.alter(ofBroker, "", "cordoned.log.dirs=*").ErrorCode)
	n.mustAlter(ofBroker, "1", "cordoned.log.dirs=*")
	require.ElementsMatch(t, []string{one, two}, cordoned())
	require.Equal(t, kerr.InvalidReplicationFactor.Code, n.tryCreate("other", 1, 1).ErrorCode)
	n.mustAlter(ofBroker, "1", "cordoned.log.dirs=")
	require.Empty(t, cordoned())
	require.Zero(t, n.tryCreate("other", 1, 1).ErrorCode)
}
