package status

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/internal/finding"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

func TestWhichPartitionsNeedAttention(t *testing.T) {
	type counts struct{ listed, underReplicated, underMinISR, offline, moving int }
	for name, c := range map[string]struct {
		p    image.Partition
		want counts
	}{
		"healthy": {images.Healthy(1, 2), counts{}},
		"at min ISR": {
			image.Partition{Leader: 1, Replicas: ids{1, 2}, ISR: ids{1}, MinISR: 1}, counts{1, 1, 0, 0, 0},
		},
		"below min ISR": {
			image.Partition{Leader: 1, Replicas: ids{1, 2}, ISR: ids{1}, MinISR: 2}, counts{1, 1, 1, 0, 0},
		},
		"min ISR not recorded": {image.Partition{Leader: 1, Replicas: ids{1, 2}, ISR: ids{1}}, counts{1, 1, 1, 0, 0}},
		"offline":              {leaderless(1), counts{1, 1, 1, 1, 0}},
		"moving":               {movingTo3, counts{1, 0, 0, 0, 1}},
	} {
		b := images.New(t)
		b.AddTopic(command.TopicCreated{Name: "t", Configs: map[string]string{"min.insync.replicas": "2"}}, c.p)
		got := (&Reporter{Meta: &testMetadata{builder: b}, Broker: &config.Broker{}}).PartitionHealth(b.Image())
		assert.Equal(t, c.want, counts{
			len(got.Partitions), got.UnderReplicated, got.UnderMinISR, got.Offline, got.Moving,
		}, name)
	}
}

func TestTheClusterIsDescribedWithOrWithoutAController(t *testing.T) {
	bubble(t, func(k *kit) {
		k.topic("shop", leaderless(1, 2, 3), images.Healthy(1, 2))
		k.Apply(command.MovementSet{
			Movement: request.Movement{Drained: ids{3}, Cordoned: append(images.Dirs(2), images.Dirs(1)[0])},
		})
		k.meta.quorum.Replicas = []watch.QuorumReplica{
			{Node: 1, Voter: true}, {Node: 3, Voter: true}, {Node: 9, Voter: true},
		}
		k.meta.moves.Drains = []request.DrainStatus{{Broker: 3, Replicas: 1}}
		k.answer(1, report.ProbeMethod, report.ProbeResult{
			Serving:   true,
			Directory: "new",
			Copies:    []report.SurvivingReplica{{EndOffset: 70}},
		})
		k.answer(2, report.ProbeMethod, report.ProbeResult{
			Serving: true,
			Hung:    true,
			Copies:  []report.SurvivingReplica{{EndOffset: 80}},
		})
		k.net.Host("b3").Kill()
		type node struct {
			state              string
			replicas, leaders  int
			voteLost, cordoned bool
		}
		for controller, err := range map[cluster.BrokerID]error{1: nil, cluster.NoBroker: request.ErrNotController} {
			k.meta.err = err
			c := fetch[report.Cluster](k, report.ClusterPath)
			require.Equal(k, controller, c.Controller)
			require.Equal(k, err == nil, c.Quorum)
			require.Equal(k, []node{
				{report.Active, 2, 1, true, false},
				{report.Hung, 2, 0, false, true},
				{report.Unreachable, 1, 0, false, false},
				{report.Active, 0, 0, false, false},
			}, column(c.Nodes, func(n report.Node) node {
				return node{n.State, n.Replicas, n.Leaders, n.VoteLost, n.Cordoned}
			}))
			require.Equal(k, ids{3}, c.Moves.Draining)
			copies := c.Partitions[0].Copies
			require.Equal(k, []cluster.Offset{70, 80, -1},
				column(copies, func(c report.SurvivingReplica) cluster.Offset { return c.EndOffset }))
			require.Equal(k, []bool{true, false, false}, column(copies,
				func(c report.SurvivingReplica) bool { return c.Error == "" }), "only an active broker can be elected")
		}
	})
}

func TestARemovedVoterIsNotMissing(t *testing.T) {
	b := images.New(t)
	b.Apply(command.NodeRegistered{Node: request.Node{ID: 2, Demoted: true}})
	r := &Reporter{Broker: &config.Broker{Voters: []config.Voter{{ID: 1}, {ID: 2}, {ID: 3}}}}
	nodes := []report.Node{{ID: 1, Voter: true}, {ID: 4, Voter: true}, {ID: 5, Voter: true}}
	require.Empty(t, r.missingVoters(b.Image(), nodes), "others have replaced them")
	require.Equal(t, ids{3}, r.missingVoters(b.Image(), nodes[:1]))
	r.joined.Store(cluster.BrokerID(3), true)
	require.Empty(t, r.missingVoters(b.Image(), nodes[:1]), "it was a member, and was forgotten")
}

func TestAnAdminURLOnEveryAddressGetsTheNodesHost(t *testing.T) {
	for bound, want := range map[string]string{
		"http://:1":         "http://b:1",
		"https://0.0.0.0:1": "https://b:1",
		"http://[::]:1":     "http://b:1",
		"http://other:1":    "http://other:1",
		"":                  "",
	} {
		assert.Equal(t, want, adminURLWithAdvertisedHost(bound, "b:9092"))
	}
}

func TestWhenANodeWithoutABrokerIsReady(t *testing.T) {
	bubble(t, func(k *kit) {
		require.True(k, k.r.Readiness().Ready)
		requireUnready := func(want finding.Code) {
			state, found := k.r.readiness()
			require.False(k, state.Ready)
			require.Equal(k, []finding.Code{want}, column(found, func(f finding.Finding) finding.Code { return f.Code }))
		}
		k.meta.controller = cluster.NoBroker
		requireUnready("quorum-has-no-leader")
		k.r.Serving = func() bool { return false }
		requireUnready("starting-or-stopping")
		k.r.ShowStartObstacle("the store is down")
		require.Equal(k, []string{"the broker is starting: the store is down"}, k.r.Readiness().Reasons)
		k.meta.waiting = "no voter answers"
		requireUnready("waiting-for-the-quorum")
	})
}

func TestAFormerBrokerIsAskedAsAController(t *testing.T) {
	bubble(t, func(k *kit) {
		k.Apply(command.NodeRegistered{Node: request.Node{ID: 3, Roles: []string{"controller"}, Address: "b8:9092"}})
		k.SetBroker(command.BrokerState{ID: 3, Fenced: true})
		k.Apply(command.MovementSet{Movement: request.Movement{Drained: ids{3}}})
		k.meta.quorum.Replicas = []watch.QuorumReplica{{Node: 3, Voter: true}}
		k.net.Host("b3").Kill()
		k.meta.err = request.ErrNotController // the moves then come from this node's own metadata
		status := func() (report.Cluster, report.Node) {
			c := fetch[report.Cluster](k, report.ClusterPath)
			return c, c.Nodes[2]
		}
		_, node := status()
		require.Equal(k, report.Unreachable, node.State)
		require.NotContains(k, node.Note, "stays a controller")

		l, err := k.net.Host("b8").Listen(":9092")
		require.NoError(k, err)
		k.brokers[3] = peer.New(k.net.Host("b8"), peer.Identity{Node: 3})
		k.brokers[3].Split(l, peer.InterBroker, peer.Guard{})
		defer k.brokers[3].Close()
		k.answer(3, report.ProbeMethod, report.ProbeResult{Serving: true})
		c, node := status()
		require.Equal(k, report.Active, node.State)
		require.Equal(k, "b8:9092", node.Host)
		require.Regexp(k, "lacks the broker role.*cluster drain 3.*cluster forget 3", node.Note)
		require.Equal(k, report.Draining, node.Drain, "a voter's machine must stay")
		require.Nil(k, c.Moves, "the drain does not wait for the vote")
	})
}
