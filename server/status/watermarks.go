package status

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

const (
	// watermarksTimeout bounds how long a scrape waits for other brokers.
	watermarksTimeout = time.Second
	// watermarksMethod takes partitions and returns a high watermark for each.
	watermarksMethod = "status.watermarks"
)

// Watermarks returns the partitions' high watermarks, using one request per leader. If a leader does not answer, the
// value comes from an in-sync replica on this broker; if there is no such replica, the partition is omitted.
func (r *Reporter) Watermarks(
	img *image.Image, partitions []cluster.TopicPartition,
) map[cluster.TopicPartition]cluster.Offset {
	self := r.Self
	ends, elsewhere := map[cluster.TopicPartition]cluster.Offset{}, map[cluster.BrokerID][]cluster.TopicPartition{}
	for _, tp := range partitions {
		_, p, ok := img.Partition(tp)
		if !ok || p.Leader == cluster.NoBroker {
			continue
		}
		if local, err := r.Replicas.Get(tp); err == nil && slices.Contains(p.ISR, self) {
			ends[tp] = local.HighWatermark()
		}
		if p.Leader != self {
			elsewhere[p.Leader] = append(elsewhere[p.Leader], tp)
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), watermarksTimeout)
	defer cancel()
	var mu sync.Mutex
	peer.AskAll(maps.All(elsewhere), func(leader cluster.BrokerID, asked []cluster.TopicPartition) {
		marks, err := askNode[[]cluster.Offset](ctx, r, img, leader, watermarksMethod, asked)
		if err != nil || len(marks) != len(asked) {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		for i, mark := range marks {
			if mark >= 0 {
				ends[asked[i]] = mark
			}
		}
	})
	return ends
}

// serveWatermarks serves watermarksMethod. A partition that this broker does not lead gets -1.
func (r *Reporter) serveWatermarks(
	_ context.Context, _ peer.Identity, partitions []cluster.TopicPartition,
) ([]cluster.Offset, error) {
	if !r.Serving() || r.Replicas == nil {
		return nil, errNotServing
	}
	marks := make([]cluster.Offset, len(partitions))
	for i, tp := range partitions {
		marks[i] = -1
		if p, err := r.Replicas.Get(tp); err == nil && p.LogState().Leading {
			marks[i] = p.HighWatermark()
		}
	}
	return marks, nil
}
