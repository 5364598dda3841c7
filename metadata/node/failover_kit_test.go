package node_test

import (
	"context"
	"fmt"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/internal/peer"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/node"
	"strandline/metadata/request"
)

const defaultSession = 9 * time.Second

// beatingNode is a voter with a broker that only sends heartbeats.
type beatingNode struct {
	*node.Node
	id   cluster.BrokerID
	name string
	host *memnet.Host
	// syncTime is how long each sync of the Raft log takes, in nanoseconds.
	syncTime atomic.Int64
}

// trio is three beatingNodes on a fake clock and network. boss is the first controller.
type trio struct {
	net        *memnet.Net
	boss, a, b *beatingNode
}

func startTrio(t *testing.T) trio {
	net := memnet.New()
	net.SetLatency(time.Millisecond)
	var nodes []*beatingNode
	var brokers sync.WaitGroup
	for id := range cluster.BrokerID(3) {
		n := openBeating(t, net, id+1)
		nodes = append(nodes, n)
		brokers.Go(func() { n.beat(t) })
	}
	t.Cleanup(brokers.Wait)
	time.Sleep(5 * time.Second)
	synctest.Wait()
	boss, _ := nodes[0].Controller()
	for _, n := range nodes {
		require.False(t, n.fences(n))
	}
	return trio{net, nodes[boss-1], nodes[boss%3], nodes[(boss+1)%3]}
}

func openBeating(t *testing.T, net *memnet.Net, id cluster.BrokerID) *beatingNode {
	n := &beatingNode{id: id, name: fmt.Sprint("n", id)}
	broker, _, err := config.ParseBroker(map[string]string{
		"node.id": fmt.Sprint(id), "controller.quorum.voters": "1@n1:9093,2@n2:9093,3@n3:9093",
		"controller.listener.names": "CONTROLLER", "listeners": "PLAINTEXT://:9092,CONTROLLER://:9093",
	})
	require.NoError(t, err)
	n.host = net.Host(n.name)
	mesh := listenAs(t, n.host, id)
	fs := disktest.NewFault(disktest.NewCrash(1), n.delayRaftSyncs)
	n.Node, err = node.Open(node.Config{FS: fs, Dir: dir, Broker: broker, Mesh: mesh})
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, n.Close()) })
	return n
}

func (n *beatingNode) delayRaftSyncs(op disktest.Op) error {
	isRaftLog, _ := path.Match(dir+"/raft/*.log", op.Name)
	if isRaftLog && op.Kind == disktest.OpSyncData {
		time.Sleep(time.Duration(n.syncTime.Load()))
	}
	return nil
}

func listenAs(t *testing.T, host *memnet.Host, id cluster.BrokerID) *peer.Mesh {
	mesh := peer.New(host, peer.Identity{Node: id})
	l, err := host.Listen(":9093")
	require.NoError(t, err)
	mesh.Split(l, peer.Controller, peer.Guard{})
	t.Cleanup(func() { assert.NoError(t, mesh.Close()) })
	return mesh
}

func (n *beatingNode) beat(t *testing.T) {
	ctx := t.Context()
	if !assert.NoError(t, n.Start(ctx, "")) {
		return
	}
	r, err := n.Submit(ctx, request.RegisterBroker{
		Broker:        n.id,
		Incarnation:   n.Incarnation(),
		Features:      image.SupportedFeatures(),
		PreviousEpoch: cluster.NoBrokerEpoch,
		Listeners:     []request.Listener{{Name: "PLAINTEXT", Host: n.name, Port: 9092, Security: "PLAINTEXT"}},
		LogDirs:       []cluster.DirectoryID{cluster.NewDirectoryID()},
	})
	for assert.NoError(t, err) && ctx.Err() == nil {
		_, elected := n.Controller()
		attempt, cancel := context.WithTimeout(ctx, defaultSession/2)
		_, _ = n.Submit(attempt, request.Heartbeat{
			Broker:     n.id,
			Epoch:      r.(request.BrokerRegistered).Epoch,
			CaughtUpTo: n.Image().Index(),
		})
		cancel()
		select {
		case <-elected:
		case <-time.After(250 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

// fences reports whether n's image shows a broker as fenced.
func (n *beatingNode) fences(other *beatingNode) bool {
	b, ok := n.Image().Broker(other.id)
	return !ok || b.Fenced
}

// timeToFence waits until n's image shows a broker as fenced, for a minute at most.
func (n *beatingNode) timeToFence(other *beatingNode) time.Duration {
	began := time.Now()
	for !n.fences(other) && time.Since(began) < time.Minute {
		time.Sleep(5 * time.Millisecond)
	}
	return time.Since(began)
}

func (n *beatingNode) try(limit time.Duration, req request.Request) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	_, err := n.Submit(ctx, req)
	return err
}
