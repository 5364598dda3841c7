package metrics

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/group"
	"strandline/broker/groupcoord"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/server/status"
)

var (
	groupLag = desc(
		"strandline_group_lag",
		"Records of a partition that a group has not committed, or that a share group has not finished. The group's coordinator reports it, wherever the partition is. "+
			"At most metrics.partition.series.max series, groups with members first.",
		"group",
		"topic",
		"partition",
	)
	groupCommitted = desc("strandline_group_committed_offset",
		"A group's committed offset or a share group's start offset, reported like strandline_group_lag.",
		"group", "topic", "partition")
	groupActive = desc("strandline_group_active",
		"1 if a group of strandline_group_committed_offset has members, else 0.", "group")
	shareOldestUnfinishedAge = desc(
		"strandline_share_oldest_unfinished_seconds",
		"Age of a share group's oldest unfinished record, by its batch's timestamp, or 0 without one. Reported like strandline_group_lag.",
		"group",
		"topic",
		"partition",
	)
	queueDeadLetters = desc(
		"strandline_share_dead_letters_waiting",
		"Records that a share group has given up and that wait for its dead-letter topic. Reported like strandline_group_lag.",
		"group",
		"topic",
		"partition",
	)
	shareDroppedRecords = desc(
		"strandline_share_dropped_records_total",
		"Records that a share group has given up without a dead letter, since the queue's creation. Reported like strandline_group_lag.",
		"group",
		"topic",
		"partition",
	)
)

const (
	// lagTimeout bounds how long a scrape looks for committed offsets.
	lagTimeout = 5 * time.Second
	// SeriesLimitConfigKey is the config key that limits the number of per-partition series.
	SeriesLimitConfigKey = "metrics.partition.series.max"
)

// GroupLagCollector exports the committed offsets and lag of the groups that this broker coordinates.
func GroupLagCollector(r *status.Reporter, g *groupcoord.Groups, limitHit func(string)) prometheus.Collector {
	return collector{
		[]*prometheus.Desc{
			groupLag,
			groupLagSeconds,
			groupLagRetention,
			groupCommitted,
			groupActive,
			shareOldestUnfinishedAge,
			queueDeadLetters,
			shareDroppedRecords,
		},
		func(out sampleWriter) {
			limit := int(r.Broker.PartitionSeriesMax)
			if limit == 0 {
				return
			}
			ctx, cancel := context.WithTimeout(context.Background(), lagTimeout)
			defer cancel()
			offsets, more := g.Offsets(ctx, limit)
			if more {
				limitHit(SeriesLimitConfigKey)
			}
			img := r.Meta.Image()
			commits, active := map[cluster.TopicPartition][]groupcoord.GroupOffset{}, map[string]bool{}
			var queues []group.StoredQueue
			positions := groupPositions{}
			for _, o := range offsets {
				topic, ok := img.Topic(o.Topic)
				if !ok || (!o.TopicID.IsZero() && o.TopicID != topic.ID) || o.Offset < 0 || !utf8.ValidString(o.Group) {
					continue // the topic is deleted, nothing is committed, or the group's name is not a valid label
				}
				active[o.Group] = o.Active
				tp := cluster.TopicPartition{Topic: topic.ID, Partition: o.Partition}
				positions.add(o, tp)
				if o.Queue != nil {
					queues = append(queues, *o.Queue)
					continue
				}
				commits[tp] = append(commits[tp], o)
			}
			positions.markPartial(offsets)
			var asking sync.WaitGroup
			defer asking.Wait()
			asking.Go(func() { out.collectSharePartitions(r, img, queues) })
			asking.Go(func() { out.collectLagSeconds(r, img, positions) })
			ends := r.Watermarks(img, slices.Collect(maps.Keys(commits)))
			for tp, offsets := range commits {
				for _, o := range offsets {
					labels := []string{o.Group, o.Topic, strconv.Itoa(int(o.Partition))}
					out.gauge(groupCommitted, float64(o.Offset), labels...)
					if end, ok := ends[tp]; ok {
						out.gauge(groupLag, float64(max(0, end-o.Offset)), labels...)
					}
				}
			}
			for id, is := range active {
				out.gauge(groupActive, float64(oneIf(is)), id)
			}
		},
	}
}

func (s sampleWriter) collectSharePartitions(r *status.Reporter, img *image.Image, stored []group.StoredQueue) {
	for i, q := range r.SharePartitionStates(context.Background(), img, stored) {
		labels := []string{stored[i].Group, q.Topic, strconv.Itoa(int(q.Partition))}
		s.gauge(groupCommitted, float64(q.Start), labels...)
		s.gauge(queueDeadLetters, float64(q.AwaitingDeadLetter), labels...)
		s.counter(shareDroppedRecords, float64(q.Dropped), labels...)
		if q.Lag != nil {
			s.gauge(groupLag, float64(*q.Lag), labels...)
		}
		if q.OldestAgeMs != nil {
			s.gauge(shareOldestUnfinishedAge, float64(*q.OldestAgeMs)/1000, labels...)
		}
	}
}
