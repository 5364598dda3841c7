package api_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/broker/api"
	"strandline/broker/bucket/bundle/bundletest"
	"strandline/broker/bucket/forward"
	"strandline/integration/kit/memnet"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// newForwardingKit is a broker that forwards the batches of its bucket topic "orders" to itself, because a replica in
// another zone is in the ISR. Each forwarded write gets a session of wrap.
func newForwardingKit(t *testing.T, wrap func(forward.Session) forward.Session) (*kit, *troubled) {
	var k *kit
	host := memnet.New().Host("broker")
	mesh := peer.New(host, peer.Identity{Node: self})
	forwarder := forward.New(forward.Config{
		Self:            self,
		Settings:        config.Bucket{MinBytes: 1 << 20, MaxBytes: 8 << 20, Timeout: time.Second, BufferBytes: 256 << 20},
		RequestBytesMax: 1 << 20,
		Image:           func() *image.Image { return k.Image() },
		Bundles:         new(bundletest.Store),
		Mesh:            mesh,
		Registry:        prometheus.NewRegistry(),
		LimitHit:        func(string) {},
		Logger:          slog.New(slog.DiscardHandler),
	})
	k = newKitOn(t, host, nil, func(c *api.Config) { c.Verifier, c.Forwarder = verifyAll{}, forwarder })
	forwarder.Serve(func() forward.Session { return wrap(k.handler.NewSession()) })
	t.Cleanup(func() {
		require.NoError(t, forwarder.Close())
		mesh.Close()
	})
	id := k.topic("orders", 1, config.WritePathKey, config.WritePathBucket)
	k.mu.Lock()
	defer k.mu.Unlock()
	both := []cluster.BrokerID{self, self + 1}
	k.apply(
		command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel},
		command.BrokerRegistered{ID: self + 1, Rack: "elsewhere"},
		command.PartitionsChanged{Topic: id, Changes: []command.PartitionChange{
			{PartitionEpoch: 1, Leader: self, ISR: both, Layout: &command.Layout{Replicas: both}},
		}},
	)
	return k, &troubled{Partition: k.hosted[cluster.TopicPartition{Topic: id}]}
}

// withWritePath is withOrderedTopic for either write.path. With "bucket", orders cannot refuse or hold anything.
func withWritePath(t *testing.T, writePath string, run func(t *testing.T, k *kit, orders *troubled)) {
	if writePath != config.WritePathBucket {
		withOrderedTopic(t, run)
		return
	}
	synctest.Test(t, func(t *testing.T) {
		k, orders := newForwardingKit(t, func(s forward.Session) forward.Session { return s })
		run(t, k, orders)
	})
}

// scriptedLeader answers each forwarded write with the next code that the test gives it.
type scriptedLeader struct {
	codes  chan int16
	writes atomic.Int64
}

func (s *scriptedLeader) Append(ctx context.Context, _ cluster.BrokerID, _ forward.Write) func() []forward.Result {
	s.writes.Add(1)
	return func() []forward.Result {
		select {
		case code := <-s.codes:
			return []forward.Result{{Code: code}}
		case <-ctx.Done():
			return nil
		}
	}
}

func withScriptedLeader(t *testing.T, run func(t *testing.T, c *pipeline, leader *scriptedLeader)) {
	synctest.Test(t, func(t *testing.T) {
		leader := &scriptedLeader{codes: make(chan int16, 10)}
		k, _ := newForwardingKit(t, func(forward.Session) forward.Session { return leader })
		run(t, k.pipeline(), leader)
	})
}

func TestNoForwardedBatchOvertakesARefusedOne(t *testing.T) {
	withScriptedLeader(t, func(t *testing.T, c *pipeline, leader *scriptedLeader) {
		leader.codes <- kerr.NotEnoughReplicas.Code
		leader.codes <- 0
		leader.codes <- 0
		c.write("orders", 0)
		c.expect(kerr.NotEnoughReplicas)
		c.write("orders", 1)
		c.expect(kerr.NotLeaderForPartition)
		require.EqualValues(t, 1, leader.writes.Load())
		c.write("orders", 0, 1)
		c.expect(nil, nil)
	})
}

func TestARefusalExplainsTheGapOfAForwardedBatch(t *testing.T) {
	withScriptedLeader(t, func(t *testing.T, c *pipeline, leader *scriptedLeader) {
		c.write("orders", 0, 1)
		time.Sleep(time.Second)
		leader.codes <- kerr.NotLeaderForPartition.Code
		c.expect(kerr.NotLeaderForPartition)
		c.write("orders", 2) // is refused here, before the leader has answered batch 1
		time.Sleep(time.Second)
		leader.codes <- kerr.OutOfOrderSequenceNumber.Code
		c.expect(sendAgain, kerr.NotLeaderForPartition)

		leader.codes <- kerr.OutOfOrderSequenceNumber.Code
		c.write("orders", 1)
		c.expect(kerr.OutOfOrderSequenceNumber) // the client has given batch 0 up
	})
}
