package status

import (
	"maps"
	"slices"

	"strandline/admin/report"
	"strandline/metadata/image"
)

// CountMirrorTopics counts the topics of each mirror, also of a deleted one. It asks no broker.
func CountMirrorTopics(img *image.Image) (counts []report.MirrorCounts) {
	byName := map[string]report.MirrorCounts{}
	for _, m := range img.Mirrors() {
		byName[m.Name] = report.MirrorCounts{Name: m.Name}
	}
	for t := range img.Topics() {
		if !t.IsMirror() {
			continue
		}
		c, known := byName[t.Mirror()]
		if !known {
			c = report.MirrorCounts{Name: t.Mirror(), Detached: true}
		}
		c.Topics++
		if t.MirrorStopped() != "" {
			c.Stopped++
		}
		for _, skipped := range img.SkippedOffsetsOfTopic(t) {
			c.GapOffsets += skipped.Count()
		}
		byName[c.Name] = c
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		counts = append(counts, byName[name])
	}
	return counts
}
