package cluster

import (
	"context"
	"fmt"
	"maps"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"strandline/integration/kit/memnet"
	"strandline/internal/disk/disktest"
	"strandline/metadata/config"
	"strandline/server/serve"
	"strandline/tiering/objstore/mem"
)

// startInBubble starts three nodes on the hosts n1 to n3. Node 1 is the controller.
// onDisk sees each call to the disk of the node at an index.
func startInBubble(
	t *testing.T, network *memnet.Net, onDisk func(int, disktest.Op), settings ...map[string]string,
) []*serve.Node {
	nodes, store := make([]*serve.Node, max(3, len(settings))), mem.New()
	var starts sync.WaitGroup
	for i := range nodes {
		host := fmt.Sprint("n", i+1)
		props := map[string]string{
			"node.id":                   fmt.Sprint(i + 1),
			"controller.quorum.voters":  "1@n1:9093,2@n2:9093,3@n3:9093",
			"controller.listener.names": "CONTROLLER",
			"listeners":                 "PLAINTEXT://" + host + ":9092,CONTROLLER://" + host + ":9093",
			"admin.listeners":           "",
			"log.dirs":                  "/logs",
			"metadata.log.dir":          "/metadata",
			"remote.cache.dir":          "/cache",
			"remote.store.url":          "mem:",
		}
		if i < len(settings) {
			maps.Copy(props, settings[i])
		}
		broker, _, err := config.ParseBroker(props)
		require.NoError(t, err)
		fs := disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
			onDisk(i, op)
			return nil
		})
		starts.Go(func() {
			nodes[i], err = serve.Start(t.Context(), serve.Config{
				Broker:  broker,
				FS:      fs,
				Network: network.Host(host),
				Store:   store,
			})
			if assert.NoError(t, err) {
				t.Cleanup(func() { assert.NoError(t, nodes[i].Close(context.Background())) })
			}
		})
	}
	starts.Wait()
	require.NotContains(t, nodes, (*serve.Node)(nil))
	return nodes
}

// A producer without idempotence follows a stopping leader on a fake clock. Its
// offsets show any record that was lost, or stored in spite of an error.
func TestOrderlyStopCostsOneRedirect(t *testing.T) {
	for name, c := range map[string]struct {
		replicas []int32
		acks     kgo.Acks
	}{
		"controller, acks=all": {[]int32{1, 2, 3}, kgo.AllISRAcks()},
		"controller, acks=1":   {[]int32{1, 2, 3}, kgo.LeaderAck()},
		"other, acks=all":      {[]int32{2, 3, 1}, kgo.AllISRAcks()},
		"other, acks=1":        {[]int32{2, 3, 1}, kgo.LeaderAck()},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { produceThroughStop(t, c.replicas, c.acks) })
		})
	}
}

func produceThroughStop(t *testing.T, replicas []int32, acks kgo.Acks) {
	network := memnet.New()
	network.SetLatency(time.Millisecond)
	network.Slow(fmt.Sprint("n", replicas[0]), fmt.Sprint("n", replicas[1]), 4*time.Millisecond)
	nodes := startInBubble(t, network, func(int, disktest.Op) {})
	client, err := kgo.NewClient(kgo.SeedBrokers("n1:9092"), kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(),
		kgo.MaxVersions(kversion.V3_8_0()),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) {
			return network.Host("client").Dial(ctx, address)
		}))
	require.NoError(t, err)
	defer client.Close()
	_, err = client.Request(t.Context(), creationOn("t", replicas...))
	require.NoError(t, err)
	time.Sleep(time.Second)

	leader := replicas[0]
	var stop sync.WaitGroup
	defer stop.Wait()
	stop.Go(func() {
		time.Sleep(55 * time.Millisecond)
		assert.NoError(t, nodes[replicas[0]-1].Close(t.Context()))
	})
	produce := func() kmsg.ProduceResponseTopicPartition {
		// the client sets its own acks
		resp, err := produceOfValue("t", -1, "v").RequestWith(t.Context(), client.Broker(int(leader)))
		require.NoError(t, err)
		return resp.Topics[0].Partitions[0]
	}
	for offset := range int64(100) {
		began, p := time.Now(), produce()
		if p.ErrorCode == kerr.NotLeaderForPartition.Code {
			leader = p.CurrentLeader.LeaderID
			p = produce()
		}
		require.Zero(t, p.ErrorCode)
		require.Equal(t, offset, p.BaseOffset)
		require.LessOrEqual(t, time.Since(began), 100*time.Millisecond)
	}
	require.Equal(t, replicas[1], leader)
}
