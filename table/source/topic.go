package source

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/consume"
	"strandline/table/rules"
)

// Topic pairs a topic name with the Kafka connection used to read it.
type Topic struct {
	Conn *client.Connection
	Name string
}

// topicMetadata is a topic's metadata. Its slices are indexed by partition.
type topicMetadata struct {
	id              [16]byte
	leaders, epochs []int32
}

func (t topicMetadata) topicID() string { return base64.RawURLEncoding.EncodeToString(t.id[:]) }

func (t Topic) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, t.Conn.Flags.Timeout)
}

func (t Topic) fetchMetadata(ctx context.Context) (topicMetadata, error) {
	ctx, cancel := t.withTimeout(ctx)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &t.Name}}
	resp, err := req.RequestWith(ctx, t.Conn)
	if err == nil && len(resp.Topics) != 1 {
		err = kerr.UnknownTopicOrPartition
	}
	if err != nil {
		return topicMetadata{}, err
	}
	topic := resp.Topics[0]
	if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
		return topicMetadata{}, client.TopicError(t.Name, err)
	}
	if topic.TopicID == [16]byte{} {
		return topicMetadata{}, rules.Stopf(
			"the broker reports no topic id; a table needs Strandline, or Kafka 3.1 or later")
	}
	l := topicMetadata{
		id:      topic.TopicID,
		leaders: make([]int32, len(topic.Partitions)),
		epochs:  make([]int32, len(topic.Partitions)),
	}
	for _, p := range topic.Partitions {
		if p.Partition < 0 || int(p.Partition) >= len(l.leaders) {
			return topicMetadata{}, fmt.Errorf("the broker's list of partitions has a hole below %d", p.Partition)
		}
		l.leaders[p.Partition], l.epochs[p.Partition] = p.Leader, p.LeaderEpoch
	}
	return l, nil
}

// State returns the topic's id and the range of each partition.
func (t Topic) State(ctx context.Context) (rules.TopicState, error) {
	l, err := t.fetchMetadata(ctx)
	if err != nil {
		return rules.TopicState{}, err
	}
	log := rules.TopicState{TopicID: l.topicID(), Epochs: l.epochs}
	const earliest, latest = -2, -1
	if log.Starts, err = t.offsets(ctx, l, earliest); err == nil {
		log.Ends, err = t.offsets(ctx, l, latest)
	}
	return log, err
}

// OffsetsAt returns the first offset of each partition of log whose timestamp is at least ms, or else its end in log.
func (t Topic) OffsetsAt(ctx context.Context, ms int64, log rules.TopicState) ([]int64, error) {
	l, err := t.fetchMetadata(ctx)
	if err != nil {
		return nil, err
	}
	found, err := t.offsets(ctx, l, ms)
	offsets := slices.Clone(log.Ends)
	for i := range min(len(found), len(offsets)) {
		if found[i] >= 0 {
			offsets[i] = min(offsets[i], found[i])
		}
	}
	return offsets, err
}

// offsets looks a timestamp up in all partitions, or only in some. The result is indexed by partition, and has -1 where
// no record is that late.
func (t Topic) offsets(ctx context.Context, l topicMetadata, timestamp int64, only ...int32) ([]int64, error) {
	ctx, cancel := t.withTimeout(ctx)
	defer cancel()
	asked := kmsg.ListOffsetsRequestTopic{Topic: t.Name}
	for i, epoch := range l.epochs {
		if only != nil && !slices.Contains(only, int32(i)) {
			continue
		}
		asked.Partitions = append(asked.Partitions, kmsg.ListOffsetsRequestTopicPartition{
			Partition:          int32(i),
			CurrentLeaderEpoch: epoch,
			Timestamp:          timestamp,
		})
	}
	req := kmsg.NewPtrListOffsetsRequest()
	req.IsolationLevel, req.Topics = readCommitted, []kmsg.ListOffsetsRequestTopic{asked}
	resp, err := req.RequestWith(ctx, t.Conn)
	if err != nil {
		return nil, err
	}
	offsets, answered := make([]int64, len(l.epochs)), 0
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("partition %d: %w", p.Partition, err)
			}
			if p.Partition >= 0 && int(p.Partition) < len(offsets) && (p.Offset >= 0 || timestamp >= 0) {
				offsets[p.Partition], answered = p.Offset, answered+1
			}
		}
	}
	if answered != len(asked.Partitions) {
		return nil, kerr.OffsetNotAvailable
	}
	return offsets, nil
}

// Cleanup returns the settings by which the topic loses records.
func (t Topic) Cleanup(ctx context.Context) (cleanup rules.Cleanup, _ error) {
	ctx, cancel := t.withTimeout(ctx)
	defer cancel()
	described, err := t.Conn.Admin().DescribeTopicConfigs(ctx, t.Name)
	if err != nil {
		return cleanup, err
	}
	topic, err := described.On(t.Name, nil)
	if err = cmp.Or(err, topic.Err); err != nil {
		return cleanup, client.TopicError(t.Name, err)
	}
	for _, c := range topic.Configs {
		switch c.Key {
		case "cleanup.policy":
			cleanup.Compacted = strings.Contains(c.MaybeValue(), "compact")
			cleanup.Deletes = strings.Contains(c.MaybeValue(), "delete")
		case "retention.ms":
			cleanup.RetentionMs, _ = strconv.ParseInt(c.MaybeValue(), 10, 64)
		case "delete.retention.ms":
			cleanup.TombstoneMs, _ = strconv.ParseInt(c.MaybeValue(), 10, 64)
		}
	}
	return cleanup, nil
}

// ArchiveGaps returns the gaps of an archive that overlap a hole.
func (t Topic) ArchiveGaps(ctx context.Context, hole rules.Gap) (gaps rules.Gaps, _ error) {
	ctx, cancel := t.withTimeout(ctx)
	defer cancel()
	all, err := consume.TopicGaps(ctx, t.Conn, t.Name)
	// Release 0.17 needs a right on the cluster. The hole then has no known cause.
	if client.IsAuthorizationError(err) {
		return nil, nil
	}
	offsets := consume.Range{Partition: hole.Partition, From: hole.Offset, End: hole.Resume}
	for _, g := range consume.GapsIn(all, []consume.Range{offsets}) {
		gap := rules.Gap{Cause: rules.NotCopied, Partition: g.Partition, Offset: int64(g.First), Resume: int64(g.Last) + 1}
		if g.Offsets < gap.Resume-gap.Offset { // g sums up several gaps, with records between them
			gap.Offset, gap.Resume = max(gap.Offset, hole.Offset), min(gap.Resume, hole.Resume)
		}
		gaps = append(gaps, gap)
	}
	return gaps, err
}

// PublishPosition commits the table's offsets to its consumer group, so that lag monitoring tools can see them
// (table/rules T8). It marks them with a hash of the table's location, and reports whether the group had another
// table's mark.
func (t Topic) PublishPosition(
	ctx context.Context, groupSuffix, location string, p rules.Position,
) (shared bool, _ error) {
	group, mark := client.TableWriterGroupID(t.Name), fmt.Sprintf("table %08x", crc32.ChecksumIEEE([]byte(location)))
	if groupSuffix != "" {
		group += ":" + groupSuffix // no topic has a colon in its name
	}
	// the group may not exist yet, and the commit reports other failures
	before, _ := t.Conn.Admin().FetchOffsets(ctx, group)
	previous := before[t.Name][0].Metadata
	offsets := kadm.Offsets{}
	for i, offset := range p.Offsets {
		offsets.Add(kadm.Offset{Topic: t.Name, Partition: int32(i), At: offset, LeaderEpoch: p.Epochs[i], Metadata: mark})
	}
	return previous != mark && strings.HasPrefix(previous, "table "), t.Conn.Admin().CommitAllOffsets(ctx, group, offsets)
}
