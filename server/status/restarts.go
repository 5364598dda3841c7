package status

import (
	"slices"

	ops "strandline/admin/cluster"
	"strandline/admin/report"
	"strandline/metadata/image"
)

// sampleSize is the most topics that a report.TopicSample names.
const sampleSize = 5

// topicsNeedingAllReplicas returns the value of report.Cluster.NeedAllReplicas.
func (r *Reporter) topicsNeedingAllReplicas(q Query) *report.TopicSample {
	sample := &report.TopicSample{Topics: []string{}}
	for t := range q.img.Topics() {
		if !r.needsAllReplicas(t) {
			continue
		}
		sample.Count++
		if !q.hidesTopic(t.Name) {
			sample.Topics = append(sample.Topics, t.Name)
		}
	}
	if sample.Count == 0 {
		return nil
	}
	slices.Sort(sample.Topics)
	sample.Topics = sample.Topics[:min(len(sample.Topics), sampleSize)]
	return sample
}

func (r *Reporter) needsAllReplicas(t *image.Topic) bool {
	for _, p := range t.Partitions {
		minISR := int(p.MinISR)
		if minISR == 0 && len(p.Replicas) > 1 { // metadata of format level 1 does not record it
			minISR = r.TopicConfig(t).MinISR(len(p.Replicas))
		}
		if ops.NeedsAllReplicas(len(p.Replicas), len(p.Adding), minISR) {
			return true
		}
	}
	return false
}
