package topic

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	ops "strandline/admin/topic"
	"strandline/metadata/config"
)

// topicsToCopy returns the topics with partitions that move, or are about to.
func (r *replicationChange) topicsToCopy(change []*partitionAssignment) (topics []string) {
	for _, p := range change {
		topics = append(topics, p.topic)
	}
	for p := range r.moved {
		topics = append(topics, p.topic)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

// setReassignmentRate sets the topics' reassignment throttle in bytes per second; 0 removes it. The controller removes
// the throttle when the reassignments end, so an interrupted command leaves none behind.
func setReassignmentRate(ctx context.Context, conn *client.Connection, topics []string, rate int64) error {
	if len(topics) == 0 {
		return nil
	}
	op := kadm.AlterConfig{Op: kadm.DeleteConfig, Name: config.ReassignmentRateKey}
	if rate > 0 {
		op.Op, op.Value = kadm.SetConfig, new(strconv.FormatInt(rate, 10))
	}
	results, err := conn.Admin().AlterTopicConfigs(ctx, []kadm.AlterConfig{op}, topics...)
	for _, t := range results {
		if errors.Is(t.Err, kerr.InvalidConfig) {
			return client.KafkaErrorf(kerr.InvalidConfig, "%s; --rate needs a cluster in which every node has this release",
				strings.TrimSuffix(t.ErrMessage, "."))
		}
		if t.Err != nil {
			return ops.ErrorWithBrokerMessage(t.Name, t.Err, t.ErrMessage)
		}
	}
	return err
}

// clearMoveRateOfIdleTopics removes the reassignment throttle from topics with no running reassignment, as after a
// rejected request.
func clearMoveRateOfIdleTopics(ctx context.Context, conn *client.Connection, topics []string) error {
	now, err := readLayout(ctx, conn)
	if err != nil {
		return err
	}
	moving := map[string]bool{}
	for _, p := range now.partitions {
		moving[p.topic] = moving[p.topic] || p.moving
	}
	return setReassignmentRate(ctx, conn, slices.DeleteFunc(topics, func(t string) bool { return moving[t] }), 0)
}
