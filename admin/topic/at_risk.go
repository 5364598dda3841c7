package topic

import (
	"context"
	"fmt"
	"math"
	"strings"

	"strandline/admin/client"
)

const (
	// rangesNamedMax is how many partitions a preview names. `tier status` has the offsets of all.
	rangesNamedMax = 20
	// unknownEnd stands for the end offset of a partition whose leader does not answer.
	unknownEnd = math.MaxInt64
)

// recordsAtRisk describes the records that a deletion takes before they are uploaded.
type recordsAtRisk struct {
	text           string // their offsets; "" if there are none
	othersUploaded bool   // the deletion also takes uploaded records
}

// atRiskIn compares the cuts of a deletion with report.Undo.UploadedEnds.
func atRiskIn(cuts []PartitionTrim, uploadedEnds []int64) (risk recordsAtRisk) {
	if uploadedEnds == nil { // the broker has not said
		return recordsAtRisk{text: "any from the remote end in `strandline tier status` on"}
	}
	var ranges []string
	for _, cut := range cuts {
		from := cut.Old
		if int(cut.Partition) < len(uploadedEnds) {
			from = min(max(from, uploadedEnds[cut.Partition]), cut.New)
		}
		risk.othersUploaded = risk.othersUploaded || from > cut.Old
		if cut.New == unknownEnd {
			ranges = append(ranges, fmt.Sprintf("any offsets from %d on in partition %d", from, cut.Partition))
		} else if from < cut.New {
			ranges = append(ranges, fmt.Sprintf("offsets %d to %d in partition %d", from, cut.New-1, cut.Partition))
		}
	}
	if more := len(ranges) - rangesNamedMax; more > 0 {
		ranges = append(ranges[:rangesNamedMax], fmt.Sprintf("and records of %d more", more))
	}
	risk.text = strings.Join(ranges, ", ")
	return risk
}

// atRiskInTopic is atRiskIn for the deletion of a whole topic, which must also work while leaders are down.
func atRiskInTopic(ctx context.Context, conn *client.Connection, name string, uploadedEnds []int64) recordsAtRisk {
	if uploadedEnds == nil {
		return atRiskIn(nil, nil)
	}
	ctx, cancel := context.WithTimeout(ctx, conn.Flags.Timeout/4)
	defer cancel()
	ends, _ := conn.Admin().ListEndOffsets(ctx, name) // a failure shows in each partition below
	starts, _ := conn.Admin().ListStartOffsets(ctx, name)
	var cuts []PartitionTrim
	for p := range int32(len(uploadedEnds)) {
		cut := PartitionTrim{Partition: p, New: unknownEnd}
		if start, err := client.ListedOffset(starts, name, p); err == nil {
			cut.Old = start.Offset
		}
		if end, err := client.ListedOffset(ends, name, p); err == nil {
			cut.New = end.Offset
		}
		cuts = append(cuts, cut)
	}
	return atRiskIn(cuts, uploadedEnds)
}
