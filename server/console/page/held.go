package page

import (
	"cmp"
	"slices"

	"strandline/admin/report"
)

// HeldUpload is a partition whose sealed segments cannot be uploaded because a transaction is still open.
type HeldUpload struct {
	Topic     string
	Partition int32
	*report.OpenTransaction
}

// HeldUploads lists the partitions where an open transaction blocks uploads, the longest blocked first.
func HeldUploads(partitions []report.TierPartition) (held []HeldUpload) {
	for _, p := range partitions {
		if t := p.OpenTransaction; t != nil && t.HeldSegments > 0 {
			held = append(held, HeldUpload{p.Topic, p.Partition, t})
		}
	}
	slices.SortStableFunc(held, func(a, b HeldUpload) int { return cmp.Compare(b.AgeSeconds, a.AgeSeconds) })
	return held
}
