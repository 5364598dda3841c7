package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/image"
)

// listReassignments lists the partition reassignments in progress. A null topic list means all topics. Unknown topics
// and partitions are omitted.
func (h *Handler) listReassignments(
	ctx context.Context, _ call, req *kmsg.ListPartitionReassignmentsRequest,
) *kmsg.ListPartitionReassignmentsResponse {
	ctx, cancel := h.withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	resp := kmsg.NewPtrListPartitionReassignmentsResponse()
	// Catch up with the controller first: in stale metadata, a reassignment that has just started would look complete.
	if o := outcomeOf(h.cfg.CatchUp(ctx)); o.code != codeNone {
		resp.ErrorCode, resp.ErrorMessage = o.code, o.text
		return resp
	}
	img := h.cfg.Cluster.Image()
	if req.Topics == nil {
		for t := range img.Topics() {
			appendReassignments(resp, t, partitionNumbers(t))
		}
	}
	for _, asked := range req.Topics {
		if t, ok := img.Topic(asked.Topic); ok {
			appendReassignments(resp, t, asked.Partitions)
		}
	}
	return resp
}

func appendReassignments(resp *kmsg.ListPartitionReassignmentsResponse, t *image.Topic, partitions []int32) {
	out := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Name}
	for _, number := range partitions {
		if number < 0 || int(number) >= len(t.Partitions) {
			continue
		}
		if p := t.Partitions[number]; len(p.Adding)+len(p.Removing) > 0 {
			out.Partitions = append(out.Partitions, kmsg.ListPartitionReassignmentsResponseTopicPartition{
				Partition:        number,
				Replicas:         int32IDs(p.Replicas),
				AddingReplicas:   int32IDs(p.Adding),
				RemovingReplicas: int32IDs(p.Removing),
			})
		}
	}
	if len(out.Partitions) > 0 {
		resp.Topics = append(resp.Topics, out)
	}
}
