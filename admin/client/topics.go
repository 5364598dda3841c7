package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/output"
)

// UnknownPartitionError returns the error for a missing partition, naming the partitions that exist.
func UnknownPartitionError(topic string, partition int32, partitionCount int) error {
	return &KafkaError{
		Kafka: kerr.UnknownTopicOrPartition,
		Sentence: fmt.Sprintf("topic %s has %s, and so no partition %d",
			topic, output.Pluralize(int64(partitionCount), "partition"), partition),
	}
}

// FindTopic reads a topic's metadata.
func (fl *Flags) FindTopic(ctx context.Context, name string) (t kadm.TopicDetail, err error) {
	err = fl.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		topics, err := adm.ListTopicsWithInternal(ctx, name)
		if err == nil {
			t, err = TopicByName(topics, name)
		}
		return err
	})
	return t, err
}

// TopicByName returns the named topic or its error.
func TopicByName(topics kadm.TopicDetails, name string) (kadm.TopicDetail, error) {
	t, ok := topics[name]
	if !ok {
		return t, TopicError(name, kerr.UnknownTopicOrPartition)
	}
	return t, TopicError(name, t.Err)
}

// TopicError adds the topic's name to its error.
func TopicError(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return &KafkaError{
			Kafka:    kerr.UnknownTopicOrPartition,
			Sentence: fmt.Sprintf("there is no topic %s; `strandline topic list` lists the topics", output.SafeName(name)),
		}
	}
	return fmt.Errorf("topic %s: %w", output.SafeName(name), err)
}
