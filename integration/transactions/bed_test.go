package transactions

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// bed inspects a broker or a cluster, even while nodes are down.
type bed struct {
	t     *testing.T
	addrs []string
}

func (b bed) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.addrs...), kgo.MetadataMinAge(100*time.Millisecond))...)
	require.NoError(b.t, err)
	return client
}

// await gives each attempt a new client, which remembers no dead node.
func (b bed) await(what string, try func(context.Context, *kgo.Client) bool) {
	b.t.Helper()
	kit.Eventually(b.t, kit.ClusterTimeout, what, func() bool {
		require.NoError(b.t, b.t.Context().Err())
		client := b.client(kgo.RequestRetries(0))
		defer client.Close()
		return try(b.t.Context(), client)
	})
}

func (b bed) setVersion(level int16) {
	update := kadm.FeatureUpdate{Feature: "transaction.version", MaxVersionLevel: level, UpgradeType: 1}
	if level < 2 {
		update.UpgradeType = 2
	}
	b.await("transaction.version is set", func(ctx context.Context, client *kgo.Client) bool {
		_, err := kadm.NewClient(client).UpdateFeatures(ctx, false, update)
		return err == nil
	})
}

// consumed returns the sum of a group's stable offsets in the first partitions of the input.
func (b bed) consumed(group string, partitions int32) (sum int64) {
	topic := kmsg.OffsetFetchRequestTopic{Topic: "input"}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions, p)
	}
	b.await("the offsets of "+group+" are stable", func(ctx context.Context, client *kgo.Client) bool {
		req := kmsg.OffsetFetchRequest{Group: group, RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{topic}}
		resp, err := req.RequestWith(ctx, client)
		if err != nil || resp.ErrorCode != 0 {
			return false
		}
		sum = 0
		for _, p := range resp.Topics[0].Partitions {
			if p.ErrorCode != 0 {
				return false
			}
			sum += max(p.Offset, 0)
		}
		return true
	})
	return sum
}

// ends returns a partition's last stable offset and high watermark.
func (b bed) ends(topic string, partition int32) (stable, end int64) {
	b.await("the offsets of "+topic+" are listed", func(ctx context.Context, client *kgo.Client) bool {
		stables, stableErr := kadm.NewClient(client).ListCommittedOffsets(ctx, topic)
		ends, endErr := kadm.NewClient(client).ListEndOffsets(ctx, topic)
		stable, end = stables[topic][partition].Offset, ends[topic][partition].Offset
		return stableErr == nil && endErr == nil && stables.Error() == nil && ends.Error() == nil
	})
	return stable, end
}

// settledEnd waits until a partition has no open transaction, and returns its end.
func (b bed) settledEnd(topic string, partition int32) (end int64) {
	kit.Eventually(b.t, kit.ClusterTimeout, "no transaction is open in "+topic, func() bool {
		var stable int64
		stable, end = b.ends(topic, partition)
		return stable == end
	})
	return end
}

// records returns records and markers, at least up to the last stable offset.
func (b bed) records(topic string, partition int32, level kgo.IsolationLevel) (records []*kgo.Record) {
	stable, _ := b.ends(topic, partition)
	client := b.client(kgo.KeepControlRecords(), kgo.FetchIsolationLevel(level),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {partition: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	ctx, cancel := context.WithTimeout(b.t.Context(), kit.ClusterTimeout)
	defer cancel()
	for next := int64(0); next < stable; {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { records, next = append(records, r), r.Offset+1 })
		require.NoError(b.t, ctx.Err(), "read %s-%d to offset %d of %d", topic, partition, next, stable)
	}
	return records
}

func (b bed) values(topic string, partition int32, level kgo.IsolationLevel) (values []string) {
	for _, r := range b.records(topic, partition, level) {
		if !r.Attrs.IsControl() {
			values = append(values, string(r.Value))
		}
	}
	return values
}

// versionInUse returns the protocol of the last commit in a topic with one producer.
// Under version 2, a marker has a higher epoch than its records.
func (b bed) versionInUse(topic string) (version int16) {
	records := b.records(topic, 0, kgo.ReadCommitted())
	for i := 1; i < len(records); i++ {
		if records[i].Attrs.IsControl() && !records[i-1].Attrs.IsControl() {
			version = 1 + records[i].ProducerEpoch - records[i-1].ProducerEpoch
		}
	}
	return version
}
