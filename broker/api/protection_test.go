package api_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/api"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestDeleteRecordsLearnsOfProtectionFirst(t *testing.T) {
	var k *kit
	var reachable atomic.Bool
	k = newKit(t, nil, func(cfg *api.Config) {
		cfg.CatchUp = func(ctx context.Context) error {
			if !reachable.Load() {
				return request.ErrNotController
			}
			_, err := k.Submit(ctx, request.AlterConfigs{Resources: []request.AlterConfig{{
				Kind: request.TopicResource, Name: "t", Ops: []request.ConfigOp{{Key: config.ProtectionKey, Value: "true"}},
			}}})
			return err
		}
	})
	k.topic("t", 1)
	k.mu.Lock()
	k.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.ClusterLevel})
	k.mu.Unlock()
	c := k.dial()
	trim := func() int16 {
		req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: -1}}}}}
		return ask[*kmsg.DeleteRecordsResponse](c, req, 2).Topics[0].Partitions[0].ErrorCode
	}
	require.Equal(t, kerr.RequestTimedOut.Code, trim())
	reachable.Store(true)
	require.Equal(t, kerr.PolicyViolation.Code, trim())
}
