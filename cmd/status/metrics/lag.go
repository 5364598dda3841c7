package metrics

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/groupcoord"
	"strandline/cmd/status"
	"strandline/internal/cluster"
)

var (
	groupLag = desc("strandline_group_lag",
		"Records of a partition that a group has not committed. The group's coordinator reports it, wherever the partition is. "+
			"At most metrics.partition.series.max series, groups with members first.", "group", "topic", "partition")
	groupCommitted = desc("strandline_group_committed_offset",
		"A group's committed offset, reported like strandline_group_lag.", "group", "topic", "partition")
	groupActive = desc("strandline_group_active",
		"1 if a group of strandline_group_committed_offset has members, else 0.", "group")
)

const (
	// lagPatience bounds how long a scrape looks for committed offsets.
	lagPatience = 5 * time.Second
	// LimitSeries is the bound on series per partition.
	LimitSeries = "metrics.partition.series.max"
)

// Lag compares what this broker's groups have committed with the ends of the logs.
func Lag(r *status.Reporter, g *groupcoord.Groups, limitHit func(string)) prometheus.Collector {
	return collector{[]*prometheus.Desc{groupLag, groupCommitted, groupActive}, func(out samples) {
		limit := int(r.Broker.PartitionSeriesMax)
		if limit == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), lagPatience)
		defer cancel()
		offsets, more := g.Offsets(ctx, limit)
		if more {
			limitHit(LimitSeries)
		}
		img := r.Meta.Image()
		commits, active := map[cluster.TopicPartition][]groupcoord.GroupOffset{}, map[string]bool{}
		for _, o := range offsets {
			topic, ok := img.Topic(o.Topic)
			if !ok || !o.TopicID.IsZero() && o.TopicID != topic.ID || o.Offset < 0 || !utf8.ValidString(o.Group) {
				continue // deleted, no position, or not a valid label
			}
			tp := cluster.TopicPartition{Topic: topic.ID, Partition: o.Partition}
			commits[tp], active[o.Group] = append(commits[tp], o), o.Active
		}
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
		for group, is := range active {
			out.gauge(groupActive, float64(oneIf(is)), group)
		}
	}}
}
