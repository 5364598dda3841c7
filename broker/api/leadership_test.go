package api_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// witnessed is the leadership of a broker that takes all others for dead.
type witnessed struct {
	api.Leadership
	lapsed atomic.Int64
}

func (*witnessed) LeaderMayBeStale(*image.Partition) bool  { return false }
func (w *witnessed) AwaitRole(cluster.TopicPartition) bool { return false }
func (w *witnessed) SinceLeaseExpiry() time.Duration       { return time.Duration(w.lapsed.Load()) }

func TestABrokerThatMayLagServesNoCompactedTier(t *testing.T) {
	lease := &witnessed{}
	k := newKit(t, nil, func(c *api.Config) { c.Leadership = lease })
	c := k.dial()
	for _, topic := range []struct {
		name, policy, tiered string
		replicas             []cluster.BrokerID
		refused              bool
	}{
		{"both", "compact", "true", []cluster.BrokerID{self, self + 1}, true},
		{"whole", "compact", "true", []cluster.BrokerID{self, self + 1}, false},
		{"one-replica", "compact", "true", []cluster.BrokerID{self}, false},
		{"local", "compact", "false", []cluster.BrokerID{self, self + 1}, false},
		{"not-compacted", "delete", "true", []cluster.BrokerID{self, self + 1}, false},
	} {
		id := cluster.NewTopicID()
		configs := map[string]string{"cleanup.policy": topic.policy, "remote.storage.enable": topic.tiered}
		if topic.name == "whole" {
			configs["local.retention.bytes"] = "-1"
		}
		k.mu.Lock()
		k.apply(
			command.TopicCreated{ID: id, Name: topic.name, Partitions: 1, Configs: configs},
			command.PartitionsAdded{
				Topic:      id,
				Total:      1,
				Partitions: []command.NewPartition{{Leader: self, Replicas: topic.replicas, ISR: topic.replicas}},
			},
		)
		k.host(id, topic.name)
		k.mu.Unlock()
		refused := func(lapsed time.Duration) bool {
			lease.lapsed.Store(int64(lapsed))
			req := fetchRequest(topic.name, id, 0)
			req.MaxWaitMillis = 0
			code := ask[*kmsg.FetchResponse](c, req, 12).Topics[0].Partitions[0].ErrorCode
			require.Contains(t, []int16{0, kerr.NotLeaderForPartition.Code}, code)
			return code != 0
		}
		require.False(t, refused(k.broker.TierDeleteDelay), topic.name)
		require.Equal(t, topic.refused, refused(k.broker.TierDeleteDelay+1), topic.name)
	}
}
