package group

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/quantity"
)

// ResetOptions holds the flags of group reset-offsets that choose the partitions and their new
// offsets. Exactly one target is set.
type ResetOptions struct {
	*client.Flags
	Topics    []string
	AllTopics bool
	Share     bool // create a missing group as a share group

	To         string
	Shift      bool // move the offsets by ShiftBy, which may be 0
	ShiftBy    int64
	ByDuration string
	ToCurrent  bool
	FromGroup  string
	FromFile   string
	File       io.Reader // the content of FromFile
}

// partitionBounds describes a partition to reset. end is exclusive. byTime is the
// first offset at or after the requested time, if there is one.
type partitionBounds struct {
	topic      string
	partition  int32
	start, end int64
	committed  output.OptionalInt
	byTime     output.OptionalInt
}

// resetRule computes a group's new offsets. If partitions is nil, it applies to every partition with a committed
// offset.
type resetRule struct {
	partitions kadm.TopicsSet
	share      bool               // the offsets are a share group's start offsets
	millis     output.OptionalInt // the timestamp to look up, for a reset by time
	offset     func(b partitionBounds) (offset int64, note string, err error)
}

// ruleFor builds the reset rule for the partitions of --topic, which may be none.
func (o *ResetOptions) ruleFor(ctx context.Context, group string, chosen kadm.TopicsSet) (resetRule, error) {
	if o.FromGroup != "" {
		return o.resetRuleFromGroup(ctx, group, chosen)
	}
	rule, err := o.rule(group)
	switch {
	case err != nil:
		return rule, err
	case rule.partitions != nil && (len(chosen) > 0 || o.AllTopics):
		return rule, usage.Errorf("--from-file says which partitions; leave --topic and --all-topics out")
	case len(chosen) > 0:
		rule.partitions = chosen
	case rule.partitions == nil && !o.AllTopics:
		return rule, usage.Errorf("give --topic or --all-topics")
	}
	return rule, nil
}

// rule builds the reset rule from the flags that choose the new offsets.
func (o *ResetOptions) rule(group string) (r resetRule, err error) {
	switch {
	case o.FromFile != "":
		return o.resetRuleFromFile(group)
	case o.ToCurrent:
		r.offset = func(b partitionBounds) (int64, string, error) {
			if !b.committed.OK {
				return b.end, "nothing is committed: the end of the log", nil
			}
			return b.committed.N, "", nil
		}
	case o.Shift:
		r.offset = func(b partitionBounds) (int64, string, error) {
			if !b.committed.OK {
				return 0, "", fmt.Errorf(
					"group %s has committed nothing of topic %s partition %d that could be shifted; --to sets an offset",
					group, b.topic, b.partition)
			}
			return b.clamp(saturatingAdd(b.committed.N, o.ShiftBy))
		}
	case o.ByDuration != "":
		age, err := quantity.ParseDuration(o.ByDuration)
		if err != nil {
			return r, usage.Errorf("--by-duration %s: %w", o.ByDuration, err)
		}
		r.toTime(max(time.Now().Add(-age).UnixMilli(), 0))
	default:
		to, err := o.ParsePosition("--to", o.To)
		if err != nil {
			return r, err
		}
		r.toPosition(to)
	}
	return r, nil
}

func (r *resetRule) toPosition(to client.Position) {
	switch to.Kind {
	case client.AtEarliest:
		r.offset = func(b partitionBounds) (int64, string, error) { return b.start, "", nil }
	case client.AtLatest:
		r.offset = func(b partitionBounds) (int64, string, error) { return b.end, "", nil }
	case client.AtTime:
		r.toTime(to.N)
	case client.AtOffset:
		r.offset = func(b partitionBounds) (int64, string, error) { return b.clamp(to.N) }
	}
}

func (r *resetRule) toTime(ms int64) {
	r.millis = output.IntOf(ms)
	r.offset = func(b partitionBounds) (int64, string, error) {
		if !b.byTime.OK {
			return b.end, "no record is that new: the end of the log", nil
		}
		return b.byTime.N, "", nil
	}
}

// clamp keeps an offset within the log.
func (b partitionBounds) clamp(n int64) (int64, string, error) {
	switch {
	case n < b.start:
		return b.start, fmt.Sprintf("%d is below the start of the log", n), nil
	case n > b.end:
		return b.end, fmt.Sprintf("%d is above the end of the log", n), nil
	}
	return n, "", nil
}

// saturatingAdd returns n+by without overflowing.
func saturatingAdd(n, by int64) int64 {
	if by > 0 && n > math.MaxInt64-by {
		return math.MaxInt64
	}
	return n + by
}

// resetRuleFromFile reads --from-file.
func (o *ResetOptions) resetRuleFromFile(group string) (r resetRule, err error) {
	plan, others, err := readResetOffsetsFile(o.File, group)
	switch {
	case err != nil:
		return r, usage.Errorf("--from-file %s: %w", o.FromFile, err)
	case len(plan) == 0 && others > 0:
		return r, usage.Errorf("--from-file %s: it has other groups' offsets, and none of group %s", o.FromFile, group)
	case len(plan) == 0:
		return r, usage.Errorf("--from-file %s: it has no offsets", o.FromFile)
	case others > 0:
		o.Notef("%s: skipped %s of other groups", o.FromFile, output.Pluralize(int64(others), "offset"))
	}
	return plan.rule(), nil
}

// rule sets the plan's offsets, and leaves the other partitions as they are.
func (plan resetPlan) rule() (r resetRule) {
	for topic, partitions := range plan {
		for p := range partitions {
			r.partitions.Add(topic, p)
		}
	}
	r.offset = func(b partitionBounds) (int64, string, error) { return b.clamp(plan[b.topic][b.partition]) }
	return r
}

// ResetOffset is one output row of `group reset-offsets`.
type ResetOffset struct {
	Group     string             `json:"group"`
	Topic     string             `json:"topic"`
	Partition int32              `json:"partition"`
	Old       output.OptionalInt `json:"oldOffset"`
	New       int64              `json:"newOffset"`
	Executed  bool               `json:"executed"`
	Note      string             `json:"note,omitempty"`
}

// ResetResult holds the planned offsets, or those that were committed.
type ResetResult struct {
	Offsets []ResetOffset
	IsNew   bool  // the group did not exist
	Failed  error // the errors of the partitions that were not committed
	// Skipped lists the partitions of the affected topics that still have no committed offset after the reset.
	Skipped []UncommittedPartitions
}

// SkippedText names the partitions in Skipped.
func (r ResetResult) SkippedText() string { return formatUncommittedPartitions(r.Skipped) }

// Preview returns the new offsets and changes nothing.
func (o *ResetOptions) Preview(ctx context.Context, group string) (ResetResult, error) {
	return o.Run(ctx, group, false)
}

// ApplyReset commits exactly the previewed offsets. It commits nothing if a committed offset has changed since the
// preview, or if a previewed offset is now outside the log.
func ApplyReset(ctx context.Context, c *client.Flags, group string, previewed []ResetOffset) (ResetResult, error) {
	if len(previewed) == 0 {
		return ResetResult{}, usage.Errorf("the preview has no offsets")
	}
	var rule resetRule
	rows := map[topicPartition]ResetOffset{}
	for _, r := range previewed {
		rule.partitions.Add(r.Topic, r.Partition)
		rows[topicPartition{r.Topic, r.Partition}] = r
	}
	rule.offset = func(b partitionBounds) (int64, string, error) {
		r := rows[topicPartition{b.topic, b.partition}]
		_, outside, _ := b.clamp(r.New)
		if r.Old != b.committed {
			outside = fmt.Sprintf("the committed offset is now %s", b.committed)
		}
		if outside != "" {
			return 0, "", fmt.Errorf(
				"topic %s partition %d has changed since the preview: %s. Nothing was reset; preview again",
				b.topic, b.partition, outside)
		}
		return r.New, "", nil
	}
	return rule.run(ctx, c, group, true)
}

// Run computes the new offsets, and commits them if commit is set.
func (o *ResetOptions) Run(ctx context.Context, group string, commit bool) (result ResetResult, err error) {
	set, err := ParseTopicPartitions(o.Topics)
	if err != nil {
		return result, err
	}
	if len(set) > 0 && o.AllTopics {
		return result, usage.Errorf("give --topic or --all-topics, not both")
	}
	rule, err := o.ruleFor(ctx, group, set)
	if err != nil {
		return result, err
	}
	rule.share = o.Share
	result, err = rule.run(ctx, o.Flags, group, commit)
	if len(set) > 0 {
		result.Skipped = nil // the user chose the partitions with --topic, so do not report the others
	}
	return result, err
}

func (r *resetRule) run(
	ctx context.Context, c *client.Flags, group string, commit bool,
) (result ResetResult, err error) {
	var planned []ResetOffset
	err = c.WithGroupCoordinator(ctx, group, func(ctx context.Context, conn *client.Connection) (err error) {
		if result.IsNew, err = r.checkResettable(ctx, conn, group); err != nil {
			return err
		}
		// A retry reuses the offsets computed by the first attempt. Otherwise --shift-by could be applied twice.
		if planned == nil {
			if planned, result.Skipped, err = r.computeNewOffsets(ctx, conn, group); err != nil {
				return err
			}
		}
		result.Offsets = planned
		if commit {
			result.Offsets, result.Failed, err = r.execute(ctx, conn, group, planned)
		}
		return err
	})
	return result, err
}

// checkResettable rejects a group that has members, and learns whether it is a share group.
// isNew reports that the group does not exist.
func (r *resetRule) checkResettable(
	ctx context.Context, conn *client.Connection, group string,
) (isNew bool, err error) {
	described, failed, err := DescribeGroups(ctx, conn, []string{group})
	switch {
	case err != nil:
		return false, err
	case len(described) == 0 && errors.Is(failed, kerr.GroupIDNotFound):
		return true, nil
	case len(described) == 0:
		return false, failed
	case r.share && !described[0].IsShare():
		return false, fmt.Errorf(
			"%s is a %s group; leave out --share, or delete that group and its offsets with `strandline group delete %s`",
			output.SafeName(group), described[0].Type, output.ShellQuote(group))
	}
	r.share = described[0].IsShare()
	if g := described[0]; g.State != "Empty" {
		return false, &client.KafkaError{Kafka: kerr.NonEmptyGroup, Sentence: fmt.Sprintf(
			"group %s is %s with %s, and its offsets can be reset only while it has none; stop its consumers first, %s names them",
			output.SafeName(group),
			g.State,
			output.Pluralize(int64(len(g.Members)), "member"),
			client.DescribeMembersCommand(group),
		)}
	}
	return false, nil
}

// computeNewOffsets returns each selected partition's new offset, and the unselected partitions that have no committed
// offset.
func (r *resetRule) computeNewOffsets(
	ctx context.Context, conn *client.Connection, group string,
) (resets []ResetOffset, skipped []UncommittedPartitions, err error) {
	adm := conn.Admin()
	committed, err := FetchGroupOffsets(ctx, conn, group, r.share)
	if err != nil {
		return nil, nil, client.GroupError(group, err, "")
	}
	set := r.partitions
	if set == nil {
		if set = committedPartitions(committed); len(set) == 0 {
			return nil, nil, fmt.Errorf("group %s has committed nothing that could be reset; --topic names topics",
				output.SafeName(group))
		}
	}
	if err := ExpandAndCheckPartitions(ctx, adm, set); err != nil {
		return nil, nil, err
	}
	topics := set.Topics()
	starts, err := adm.ListStartOffsets(ctx, topics...)
	if err != nil {
		return nil, nil, fmt.Errorf("listing the starts of logs: %w", err)
	}
	ends, err := adm.ListEndOffsets(ctx, topics...)
	if err != nil {
		return nil, nil, fmt.Errorf("listing the ends of logs: %w", err)
	}
	byTime := kadm.ListedOffsets{}
	if r.millis.OK {
		if byTime, err = adm.ListOffsetsAfterMilli(ctx, r.millis.N, topics...); err != nil {
			return nil, nil, fmt.Errorf("listing offsets by time: %w", err)
		}
	}
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			b := partitionBounds{topic: t.Topic, partition: p}
			start, err1 := client.ListedOffset(starts, t.Topic, p)
			end, err2 := client.ListedOffset(ends, t.Topic, p)
			if err := errors.Join(err1, err2); err != nil {
				return nil, nil, err
			}
			b.start, b.end = start.Offset, end.Offset
			if c, ok := committed.Lookup(t.Topic, p); ok && c.Err == nil && c.At >= 0 {
				b.committed = output.IntOf(c.At)
			}
			if r.millis.OK {
				if err := b.setOffsetByTime(byTime); err != nil {
					return nil, nil, err
				}
			}
			offset, note, err := r.offset(b)
			if err != nil {
				return nil, nil, err
			}
			resets = append(resets, ResetOffset{
				Group:     group,
				Topic:     t.Topic,
				Partition: p,
				Old:       b.committed,
				New:       offset,
				Note:      note,
			})
		}
		others := slices.DeleteFunc(slices.Collect(maps.Keys(ends[t.Topic])), func(p int32) bool {
			return set.Lookup(t.Topic, p)
		})
		if u, ok := partitionsWithoutCommit(t.Topic, others, committed); ok {
			u.countRecords(starts, ends)
			skipped = append(skipped, u)
		}
	}
	return resets, skipped, nil
}

func (b *partitionBounds) setOffsetByTime(listed kadm.ListedOffsets) error {
	at, err := client.ListedOffset(listed, b.topic, b.partition)
	if err == nil && at.Timestamp >= 0 { // a negative timestamp means that no record is that new
		b.byTime = output.IntOf(at.Offset)
	}
	return err
}

func committedPartitions(committed kadm.OffsetResponses) (set kadm.TopicsSet) {
	committed.Each(func(o kadm.OffsetResponse) {
		if o.Err == nil && o.At >= 0 {
			set.Add(o.Topic, o.Partition)
		}
	})
	return set
}

// execute commits the offsets. It returns those that succeeded, and the errors of
// the others in failed.
func (r *resetRule) execute(
	ctx context.Context, conn *client.Connection, group string, resets []ResetOffset,
) (done []ResetOffset, failed, err error) {
	offsets := kadm.Offsets{}
	for _, r := range resets {
		offsets.AddOffset(r.Topic, r.Partition, r.New, -1)
	}
	var answers kadm.OffsetResponses
	if r.share {
		answers, err = conn.SetShareStartOffsets(ctx, group, offsets)
	} else {
		answers, err = conn.Admin().CommitOffsets(ctx, group, offsets)
		err = client.GroupError(group, err, "")
	}
	if err != nil {
		return nil, nil, err
	}
	var why output.Failures
	for _, r := range resets {
		a, ok := answers.Lookup(r.Topic, r.Partition)
		switch {
		case !ok:
			why.Add(r.Topic, r.Partition, errors.New("missing from the broker's answer"))
		case a.Err != nil:
			why.Add(r.Topic, r.Partition, client.GroupError(group, a.Err, ""))
		default:
			r.Executed = true
			done = append(done, r)
		}
	}
	return done, why.Err(), nil
}
