package status

import (
	"cmp"

	ops "strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// estimateCopies sums up what planned moves copy. Each new replica copies from the partition's present leader.
func (r *Reporter) estimateCopies(img *image.Image, planned []placement.Move) report.CopyEstimate {
	e := report.CopyEstimate{Rate: max(0, cmp.Or(img.Movement().Rate, request.DefaultMoveRate))}
	sent, received := map[cluster.BrokerID]int64{}, map[cluster.BrokerID]int64{}
	large := map[string]bool{}
	for _, m := range planned {
		t, ok := img.Topic(m.Topic)
		if !ok {
			continue
		}
		if _, known := large[m.Topic]; !known {
			large[m.Topic] = r.uploadsLargeSegments(t)
		}
		leader := t.Partitions[m.Index].Leader
		for _, id := range m.Added() {
			sent[leader] += m.Bytes
			received[id] += m.Bytes
			e.BusiestBytes = max(e.BusiestBytes, sent[leader], received[id])
			e.Bytes += m.Bytes
			if large[m.Topic] {
				e.LargeSegmentBytes += m.Bytes
			}
		}
	}
	return e
}

// uploadsLargeSegments reports whether smaller segments would bring a topic's records to the tier sooner.
func (r *Reporter) uploadsLargeSegments(t *image.Topic) bool {
	settings := r.TopicConfig(t)
	return settings.Tiered && !settings.TierCopyDisabled && settings.SegmentBytes > ops.SmallSegmentBytes
}
