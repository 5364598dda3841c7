package consume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/broker/storage/recordbatch"
)

// gapNeighbours is how many offsets on each side of a gap are read to date it.
const gapNeighbours = 100

// DescribeGaps says why a reader of the selection may miss records of an archive, or returns "". After an error, the
// text says that this is unknown.
func DescribeGaps(ctx context.Context, c *client.Flags, topic string, s Selection) (string, error) {
	var gaps mirror.Gaps
	err := c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) (err error) {
		gaps, err = findGaps(ctx, conn, topic, s)
		return err
	})
	switch {
	case err != nil:
		return fmt.Sprintf("the broker does not tell whether %s has gaps (%s)", topic, client.ExplainError(err)), err
	case len(gaps) == 0:
		return "", nil
	}
	return fmt.Sprintf("%s has a gap: its source deleted the offsets %s before they were copied", topic, gaps), nil
}

// TopicGaps returns all gaps that a topic has had. It needs only Describe on the topic. Apache Kafka has no gaps.
func TopicGaps(ctx context.Context, conn *client.Connection, topic string) (mirror.Gaps, error) {
	query := "?topic=" + url.QueryEscape(topic)
	var traits map[string]report.TopicTraits
	err := conn.GetStatus(ctx, report.TraitsPath+query, &traits)
	// GetStatus asks only the seed brokers, and a long-lived connection can outlast them.
	if err != nil && !errors.Is(err, client.ErrStatusUnsupported) {
		err = client.GetStatusFrom(ctx, conn, report.TraitsPath+query, &traits)
	}
	if errors.Is(err, client.ErrStatusUnsupported) {
		return nil, nil
	}
	// From release 0.18 on, a broker never sends nil for an archive's gaps.
	if t := traits[topic]; err != nil || t.Gaps != nil || !t.OwnRetention {
		return t.Gaps, err
	}
	// Release 0.17 tells an archive's gaps only here, where it needs Describe on the cluster.
	var described report.Topic
	err = conn.GetStatus(ctx, report.TopicPath+query, &described)
	return described.Gaps, err
}

// PermittedGaps is like TopicGaps, but a caller without the right gets no gaps and no error. Release 0.17 needs a right
// on the cluster.
func PermittedGaps(ctx context.Context, conn *client.Connection, topic string) (mirror.Gaps, error) {
	gaps, err := TopicGaps(ctx, conn, topic)
	if client.IsAuthorizationError(err) {
		return nil, nil
	}
	return gaps, err
}

// Selection is what a reader asks of a topic.
type Selection struct {
	// Ranges has one range for each partition that is read. It may reach beyond the log.
	Ranges []Range
	Times  Times
}

// findGaps returns the gaps that may have held records of the selection. A gap below the log start does not count,
// because its records would be gone anyway.
func findGaps(ctx context.Context, conn *client.Connection, topic string, s Selection) (mirror.Gaps, error) {
	gaps, err := TopicGaps(ctx, conn, topic)
	gaps = GapsIn(gaps, s.Ranges)
	if err != nil || len(gaps) == 0 {
		return nil, err
	}
	// A gap still counts if its partition does not answer. The reader reports that failure.
	starts, _ := conn.Admin().ListStartOffsets(ctx, topic)
	gaps = slices.DeleteFunc(gaps, func(g mirror.Gap) bool { return int64(g.Last) < starts[topic][g.Partition].Offset })
	if s.Times == AllTimes {
		return gaps, nil
	}
	dated := dateGaps(ctx, conn, topic, gaps, starts)
	return slices.DeleteFunc(gaps, func(g mirror.Gap) bool { return !dated[g].mayHave(s.Times) }), nil
}

// GapsIn returns the gaps that overlap any of the ranges.
func GapsIn(gaps mirror.Gaps, ranges []Range) mirror.Gaps {
	return slices.DeleteFunc(slices.Clone(gaps), func(g mirror.Gap) bool {
		return !slices.ContainsFunc(ranges, func(r Range) bool {
			return r.Partition == g.Partition && max(r.From, int64(g.First)) < min(r.End, int64(g.Last)+1)
		})
	})
}

// dateGaps reads the records around each gap. A gap whose neighbours it cannot read may have had any time.
func dateGaps(
	ctx context.Context, conn *client.Connection, topic string, gaps mirror.Gaps, starts kadm.ListedOffsets,
) map[mirror.Gap]gapTimes {
	t, err := FindTopic(ctx, conn, topic)
	if err != nil {
		return nil
	}
	ends, _ := conn.Admin().ListEndOffsets(ctx, topic)
	var sides []Range
	for _, g := range gaps {
		start, end := max(starts[topic][g.Partition].Offset, 0), ends[topic][g.Partition].Offset
		first, next := int64(g.First), int64(g.Last)+1
		sides = append(sides,
			Range{g.Partition, max(first-gapNeighbours, start), min(first, end)},
			Range{g.Partition, next, min(next+gapNeighbours, end)})
	}
	stamps := readTimestamps(ctx, conn, t, sides)
	dated := map[mirror.Gap]gapTimes{}
	for i, g := range gaps {
		// Each gap has two sides, and gapTimes wants the nearest record first.
		slices.Reverse(stamps[2*i])
		dated[g] = gapTimes{before: stamps[2*i], after: stamps[2*i+1]}
	}
	return dated
}

// readTimestamps returns the timestamps of each range's records, as far as they can be read.
func readTimestamps(ctx context.Context, conn *client.Connection, t kadm.TopicDetail, ranges []Range) [][]int64 {
	stamps := make([][]int64, len(ranges))
	unread := map[int32][]int{} // indexes of ranges, by partition
	for i, r := range ranges {
		unread[r.Partition] = append(unread[r.Partition], i)
	}
	var decoder recordbatch.Decoder
	for len(unread) > 0 { // ReadBatches takes only one range of each partition
		var round []Range
		for _, indexes := range unread {
			round = append(round, ranges[indexes[0]])
		}
		_ = ReadBatches(ctx, conn, t, round, func(partition int32, b recordbatch.Batch) bool {
			i := unread[partition][0]
			for r, err := range decoder.Views(b) {
				// A marker has the broker's time, or none.
				dated := err == nil && !b.IsControl() && r.Timestamp >= 0
				if dated && ranges[i].From <= int64(r.Offset) && int64(r.Offset) < ranges[i].End {
					stamps[i] = append(stamps[i], r.Timestamp)
				}
			}
			return true
		})
		for partition := range unread {
			unread[partition] = unread[partition][1:]
		}
		maps.DeleteFunc(unread, func(_ int32, indexes []int) bool { return len(indexes) == 0 })
	}
	return stamps
}

// gapTimes has the timestamps of the records on each side of a gap, the nearest first. Nobody knows those of the lost
// records, so they are taken to lie between their neighbours'.
type gapTimes struct{ before, after []int64 }

// mayHave reports whether a lost record may have had one of the times.
func (g gapTimes) mayHave(times Times) bool {
	before, after := g.before, g.after
	// If the two nearest records are out of order, one of them is misdated, and either may be. So each side's bound is
	// its nearest record that is in order with the nearest one of the other side.
	oldest, newest := int64(math.MinInt64), int64(math.MaxInt64)
	if i := slices.IndexFunc(before, func(millis int64) bool { return len(after) == 0 || millis <= after[0] }); i >= 0 {
		oldest = before[i]
	}
	if i := slices.IndexFunc(after, func(millis int64) bool { return len(before) == 0 || millis >= before[0] }); i >= 0 {
		newest = after[i]
	}
	// A late record on the far side shows that the gap may have had one as late, and likewise for an early one.
	oldest = slices.Min(append([]int64{oldest}, after...))
	newest = slices.Max(append([]int64{newest}, before...))
	return max(times.From, oldest) <= min(times.Until-1, newest)
}
