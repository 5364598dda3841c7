package status

import (
	"cmp"
	"context"
	"slices"

	ops "strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// replicaCopy is what a new replica has yet to copy from its partition's leader.
type replicaCopy struct {
	topic    *image.Topic
	from, to cluster.BrokerID
	bytes    int64
}

// estimateCopies sums up what planned moves copy, and what the running ones have left, because they share one rate.
func (r *Reporter) estimateCopies(ctx context.Context, img *image.Image, planned []placement.Move) report.CopyEstimate {
	e := report.CopyEstimate{Rate: max(0, cmp.Or(img.Movement().Rate, request.DefaultMoveRate))}
	sent, received := map[cluster.BrokerID]int64{}, map[cluster.BrokerID]int64{}
	large := map[*image.Topic]bool{}
	for _, c := range append(plannedCopies(img, planned), r.runningCopies(ctx, img, planned)...) {
		if _, known := large[c.topic]; !known {
			large[c.topic] = r.uploadsLargeSegments(c.topic)
		}
		sent[c.from] += c.bytes
		received[c.to] += c.bytes
		e.BusiestBytes = max(e.BusiestBytes, sent[c.from], received[c.to])
		e.Bytes += c.bytes
		if large[c.topic] {
			e.LargeSegmentBytes += c.bytes
		}
	}
	return e
}

func plannedCopies(img *image.Image, planned []placement.Move) (copies []replicaCopy) {
	for _, m := range planned {
		if t, ok := img.Topic(m.Topic); ok {
			for _, id := range m.Added() {
				copies = append(copies, replicaCopy{t, t.Partitions[m.Index].Leader, id, m.Bytes})
			}
		}
	}
	return copies
}

// runningCopies returns the rest of the controller's running moves, without the replicas that planned removes again.
func (r *Reporter) runningCopies(
	ctx context.Context,
	img *image.Image,
	planned []placement.Move,
) (copies []replicaCopy) {
	if len(img.Movement().Moving) == 0 {
		return nil
	}
	sizes, _ := replicaSizesCall.gather(ctx, r, Query{img: img}) // a silent broker has no bytes
	for _, running := range img.Movement().Moving {
		tp := running.Partition
		t, p, ok := img.Partition(tp)
		if !ok {
			continue
		}
		for _, id := range p.Adding {
			dropped := slices.ContainsFunc(planned, func(m placement.Move) bool {
				return m.Topic == t.Name && m.Index == tp.Partition && !slices.Contains(m.Target, id)
			})
			if !dropped {
				copies = append(copies, replicaCopy{t, p.Leader, id, max(0, sizes[p.Leader].of(tp)-sizes[id].of(tp))})
			}
		}
	}
	return copies
}

// uploadsLargeSegments reports whether smaller segments would bring a topic's records to the tier sooner.
func (r *Reporter) uploadsLargeSegments(t *image.Topic) bool {
	settings := r.TopicConfig(t)
	return settings.Tiered && !settings.TierCopyDisabled && settings.SegmentBytes > ops.SmallSegmentBytes
}
