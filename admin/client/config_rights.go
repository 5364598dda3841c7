package client

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TopicConfigsIfAllowed is for a command that can do without a topic's configs. It returns none if the broker says
// that the caller lacks the right, because a denied request would put a warning into the audit log.
func (conn *Connection) TopicConfigsIfAllowed(ctx context.Context, topic string) (kadm.ResourceConfigs, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	req.IncludeTopicAuthorizedOperations = true
	meta, err := req.RequestWith(ctx, conn)
	if err != nil {
		return nil, err
	}
	for _, t := range meta.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, err
		}
		if LacksDescribeConfigs(t.AuthorizedOperations) {
			return nil, nil
		}
	}
	return conn.Admin().DescribeTopicConfigs(ctx, topic)
}

// DeniesBrokerConfigs reports whether the broker says that the caller lacks DescribeConfigs on the cluster.
func DeniesBrokerConfigs(ctx context.Context, broker kmsg.Requestor) bool {
	return DeniesOnCluster(ctx, broker, kmsg.ACLOperationDescribeConfigs)
}

// DeniesOnCluster reports whether the broker says that the caller lacks a right on the cluster.
func DeniesOnCluster(ctx context.Context, broker kmsg.Requestor, operation kmsg.ACLOperation) bool {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := req.RequestWith(ctx, broker)
	return err == nil && resp.ErrorCode == 0 && lacks(resp.ClusterAuthorizedOperations, operation)
}

// LacksDescribeConfigs reads a set of authorized operations, which is negative if the broker does not tell it.
func LacksDescribeConfigs(operations int32) bool {
	return lacks(operations, kmsg.ACLOperationDescribeConfigs)
}

func lacks(operations int32, operation kmsg.ACLOperation) bool {
	return operations >= 0 && operations&(1<<operation) == 0
}
