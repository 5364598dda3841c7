package group

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/usage"
)

// ParseTopicPartitions parses --topic values of the form T or T:0,1. A bare topic gets an
// empty set of partitions.
func ParseTopicPartitions(values []string) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for _, v := range values {
		topic, list, some := strings.Cut(v, ":")
		if topic == "" {
			return nil, usage.Errorf("--topic %s: want TOPIC, or TOPIC:0,1", v)
		}
		if !some {
			if len(set[topic]) > 0 {
				return nil, usage.Errorf("--topic %s: named before with some of its partitions", v)
			}
			set.Add(topic)
			continue
		}
		if partitions, before := set[topic]; before && len(partitions) == 0 {
			return nil, usage.Errorf("--topic %s: named before with all of its partitions", v)
		}
		for p := range strings.SplitSeq(list, ",") {
			n, err := strconv.ParseInt(strings.TrimSpace(p), 10, 32)
			if err != nil || n < 0 {
				return nil, usage.Errorf("--topic %s: want TOPIC, or TOPIC:0,1", v)
			}
			set.Add(topic, int32(n))
		}
	}
	return set, nil
}

// ExpandAndCheckPartitions expands bare topics to all their partitions and checks that the
// named partitions exist.
func ExpandAndCheckPartitions(ctx context.Context, adm *kadm.Client, set kadm.TopicsSet) error {
	topics, err := adm.ListTopicsWithInternal(ctx, set.Topics()...)
	if err != nil {
		return err
	}
	for topic, partitions := range set {
		t, err := client.TopicByName(topics, topic)
		if err != nil {
			return err
		}
		if len(partitions) == 0 {
			set.Add(topic, t.Partitions.Numbers()...)
		}
		for p := range set[topic] {
			if _, ok := t.Partitions[p]; !ok {
				return client.UnknownPartitionError(topic, p, len(t.Partitions))
			}
		}
	}
	return nil
}
