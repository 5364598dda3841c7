package group

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
)

// UncommittedPartitions lists the partitions of a topic for which a group has no offset. They have
// no lag, since a consumer's auto.offset.reset decides where it begins in them.
type UncommittedPartitions struct {
	Topic      string  `json:"topic"`
	Partitions []int32 `json:"partitions"`
	// Records counts the offsets in the logs of these partitions.
	Records output.OptionalInt `json:"records"`
}

// MayHaveRecords is false if the partitions are known to be empty.
func (u UncommittedPartitions) MayHaveRecords() bool { return !u.Records.OK || u.Records.N > 0 }

func (u UncommittedPartitions) String() string {
	text := fmt.Sprintf("topic %s partition %s",
		output.SafeName(u.Topic), strings.ReplaceAll(output.IDList(u.Partitions), ",", ", "))
	if u.Records.OK {
		text += " (" + output.Pluralize(u.Records.N, "record") + ")"
	}
	return text
}

// LeftOut names the partitions whose records the lag does not count. It is "" if there are none.
func (g *Group) LeftOut() string {
	return formatUncommittedPartitions(slices.DeleteFunc(slices.Clone(g.Uncommitted), func(u UncommittedPartitions) bool {
		return !u.MayHaveRecords()
	}))
}

// WithoutCommit names all partitions without an offset, empty ones too.
func (g *Group) WithoutCommit() string { return formatUncommittedPartitions(g.Uncommitted) }

func formatUncommittedPartitions(all []UncommittedPartitions) string {
	var topics []string
	for _, u := range all {
		topics = append(topics, u.String())
	}
	return strings.Join(topics, "; ")
}

// partitionsWithoutCommit returns the partitions of a topic that have no commit. ok is false if all have one.
func partitionsWithoutCommit(
	topic string, partitions []int32, commits kadm.OffsetResponses,
) (u UncommittedPartitions, ok bool) {
	u.Topic = topic
	for _, p := range partitions {
		if c, found := commits.Lookup(topic, p); !found || (c.Err == nil && c.At < 0) {
			u.Partitions = append(u.Partitions, p)
		}
	}
	slices.Sort(u.Partitions)
	return u, len(u.Partitions) > 0
}

// countRecords sets Records, unless the start or end offset of any partition is unknown.
func (u *UncommittedPartitions) countRecords(starts, ends kadm.ListedOffsets) {
	var records int64
	for _, p := range u.Partitions {
		start, hasStart := starts.Lookup(u.Topic, p)
		end, hasEnd := ends.Lookup(u.Topic, p)
		if !hasStart || !hasEnd || start.Err != nil || end.Err != nil {
			return
		}
		records += max(end.Offset-start.Offset, 0)
	}
	u.Records = output.IntOf(records)
}

// findUncommitted returns, for each group, the partitions of its topics that have no committed offset. It sends
// ListOffsets requests only for those partitions.
func findUncommitted(
	ctx context.Context, conn *client.Connection, reads map[string]kadm.TopicsSet, commits kadm.FetchOffsetsResponses,
) (map[string][]UncommittedPartitions, error) {
	partitions, err := partitionsOfTopics(ctx, conn, reads)
	if len(partitions) == 0 {
		return nil, err
	}
	found, logs := map[string][]UncommittedPartitions{}, kadm.TopicsSet{}
	for group, set := range reads {
		for _, t := range set.Sorted() {
			if u, ok := partitionsWithoutCommit(t.Topic, partitions[t.Topic], commits[group].Fetched); ok {
				found[group] = append(found[group], u)
				logs.Add(u.Topic, u.Partitions...)
			}
		}
	}
	// Use a short timeout, because an unresponsive leader only leaves a record count unknown.
	ctx, cancel := context.WithTimeout(ctx, ConsoleStepTimeout)
	defer cancel()
	var (
		starts  kadm.ListedOffsets
		listing sync.WaitGroup
	)
	listing.Go(func() { starts, _ = listOffsets(ctx, conn, logs, logStart) })
	ends, _ := listOffsets(ctx, conn, logs, logEnd)
	listing.Wait()
	for _, all := range found {
		for i := range all {
			all[i].countRecords(starts, ends)
		}
	}
	return found, nil
}

// partitionsOfTopics returns all partitions of the topics that groups read. It omits missing and denied topics.
func partitionsOfTopics(
	ctx context.Context, conn *client.Connection, reads map[string]kadm.TopicsSet,
) (map[string][]int32, error) {
	req, asked := kmsg.NewPtrMetadataRequest(), map[string]bool{}
	for _, set := range reads {
		for topic := range set {
			if !asked[topic] {
				asked[topic], req.Topics = true, append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
			}
		}
	}
	if len(asked) == 0 {
		return nil, nil
	}
	// unlike kadm's Metadata, this does not fail on an unauthorized topic
	meta, err := conn.RequestCachedMetadata(ctx, req, 0)
	if err != nil {
		return nil, fmt.Errorf("listing the partitions of its topics: %w", noResponseError(err, "a broker"))
	}
	partitions := map[string][]int32{}
	for _, t := range meta.Topics {
		for _, p := range t.Partitions {
			partitions[*t.Topic] = append(partitions[*t.Topic], p.Partition)
		}
	}
	return partitions, nil
}
