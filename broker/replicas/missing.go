package replicas

import (
	"slices"

	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// noteMissing lists the replicas that the image places here and that were not found.
func (m *Manager) noteMissing(img *image.Image) {
	if !img.Clustered() {
		return
	}
	for t := range img.Topics() {
		for n, p := range t.Partitions {
			tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}
			if slices.Contains(p.Replicas, m.self) && m.lookup(tp) == nil {
				m.missing = append(m.missing, tp)
			}
		}
	}
}

// Missing returns the replicas that had no folder at the start. The broker registers
// them, so that the controller does not elect them for what they once had.
func (m *Manager) Missing() []cluster.TopicPartition { return m.missing }
