package produce

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
)

var codecs = map[string]kgo.CompressionCodec{
	"none":   kgo.NoCompression(),
	"gzip":   kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(),
	"lz4":    kgo.Lz4Compression(),
	"zstd":   kgo.ZstdCompression(),
}

// Options turns the flags into client options. The partitioner calls refuse if
// --partition does not exist.
func Options(c *client.Flags, partition int32, acks, compression string, refuse func(error)) ([]kgo.Opt, error) {
	if err := usage.CheckPartition(partition); err != nil {
		return nil, err
	}
	codec, ok := codecs[strings.ToLower(compression)]
	if !ok {
		return nil, usage.Errorf("--compression %s: want none, gzip, snappy, lz4 or zstd", compression)
	}
	opts := []kgo.Opt{
		kgo.ProducerBatchCompression(codec),
		kgo.UnknownTopicRetries(10), kgo.MaxBufferedBytes(2 * client.MaxLineBytes),
		// Exceed --timeout, so that client.Watchdog reports a general stall first. This limit catches a single stuck
		// partition.
		kgo.RecordDeliveryTimeout(c.Timeout + time.Second),
	}
	switch strings.ToLower(acks) {
	case "all", "-1":
		opts = append(opts, kgo.RequiredAcks(kgo.AllISRAcks()))
	case "1":
		opts = append(opts, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	case "0":
		opts = append(opts, kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
	default:
		return nil, usage.Errorf("--acks %s: want all, 1 or 0", acks)
	}
	if partition >= 0 {
		opts = append(opts,
			kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
				return func(r *kgo.Record, n int) int {
					if int(r.Partition) >= n {
						refuse(noPartitionError(topic, n, r.Partition))
					}
					return int(r.Partition)
				}
			})))
	}
	return opts, nil
}

func noPartitionError(topic string, partitions int, wanted int32) error {
	return client.KafkaErrorf(kerr.UnknownTopicOrPartition, "topic %s has %s, and so no partition %d",
		topic, output.Pluralize(int64(partitions), "partition"), wanted)
}

// ParseHeaders reads KEY=VALUE pairs.
func ParseHeaders(pairs []string) (headers []kgo.RecordHeader, _ error) {
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || key == "" {
			return nil, usage.Errorf("--header %s: want KEY=VALUE", output.ShellQuote(pair))
		}
		headers = append(headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
	}
	return headers, nil
}

// AddAdviceToError adds advice to a produce error. recordLabel names the record in the message, as in "line 3".
func AddAdviceToError(topic string, partition int32, recordLabel string, cause error) error {
	switch {
	case errors.Is(cause, kerr.MessageTooLarge):
		return client.KafkaErrorf(kerr.MessageTooLarge,
			"%s is larger than the topic takes; `strandline topic alter %s --config max.message.bytes=N` raises that",
			recordLabel, topic)
	case errors.Is(cause, kerr.RecordListTooLarge):
		return client.KafkaErrorf(kerr.RecordListTooLarge,
			"%s is larger than a segment of the topic; `strandline topic alter %s --config segment.bytes=N` raises that",
			recordLabel, topic)
	case errors.Is(cause, kerr.InvalidTimestamp):
		return client.KafkaErrorf(
			kerr.InvalidTimestamp,
			"%s has a timestamp outside the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms; `strandline topic alter %s --config KEY=N` raises them",
			recordLabel,
			topic,
		)
	case errors.Is(cause, kerr.PolicyViolation): // the client library drops the broker's message
		return client.KafkaErrorf(kerr.PolicyViolation,
			"topic %s refuses the write; a mirror topic is read-only until `strandline mirror promote`, "+
				"and an attached one unless you run `strandline tier attach --writable` on a new cluster; `strandline topic describe %s` names its mirror or its attach.mode",
			topic, topic)
	case errors.Is(cause, kerr.UnknownTopicOrPartition) && partition < 0:
		return client.TopicError(topic, cause)
	case cause != nil && errors.As(cause, new(*kerr.Error)):
		return cause
	case cause != nil:
		return fmt.Errorf("producing to %s: %w", topic, cause)
	}
	return nil
}

// ExplainMissingTopic returns the policy's reason if that kept a write from creating its topic, and otherwise cause.
// A Metadata response has no room for the reason, so it comes from a creation that only validates.
func ExplainMissingTopic(ctx context.Context, c *client.Flags, topic string, cause error) error {
	if !errors.Is(cause, kerr.UnknownTopicOrPartition) && !errors.Is(cause, kerr.RequestTimedOut) {
		return cause
	}
	ctx, cancel := context.WithTimeout(ctx, c.WaitNoticeDelay())
	defer cancel()
	var answers kadm.CreateTopicResponses
	err := c.WithConn(ctx, func(request context.Context, conn *client.Connection) (err error) {
		defer context.AfterFunc(ctx, func() { conn.Abort(nil) })() // kgo's handshake ignores the context
		answers, err = conn.Admin().ValidateCreateTopics(request, -1, -1, nil, topic)
		return err
	})
	if err != nil || !errors.Is(answers[topic].Err, kerr.PolicyViolation) {
		return cause
	}
	return client.KafkaErrorf(kerr.PolicyViolation, "there is no topic %s, and it cannot be created automatically: %s",
		output.SafeName(topic), answers[topic].ErrMessage)
}
