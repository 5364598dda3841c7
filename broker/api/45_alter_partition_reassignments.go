package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/metadata/request"
)

// alterReassignments starts to move partitions to other replicas. Null replicas
// cancel a move.
//
// Versions: v1 lets the client forbid changes to the replication factor.
func (h *Handler) alterReassignments(
	ctx context.Context, _ call, req *kmsg.AlterPartitionAssignmentsRequest,
) *kmsg.AlterPartitionAssignmentsResponse {
	ctx, cancel := h.withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	if len(req.Topics) == 0 {
		return resp
	}
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	change := request.Reassign{KeepReplication: !req.AllowReplicationFactorChange, Wait: handoverWait(ctx)}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			change.Partitions = append(change.Partitions, request.Reassignment{
				Topic:     t.Topic,
				Partition: p.Partition,
				Replicas:  brokerIDs(p.Replicas),
				Cancel:    p.Replicas == nil,
			})
		}
	}
	done, err := h.submitItemsWithRequestError(ctx, change, len(change.Partitions))
	errs := done.Errs
	whole := outcomeOf(err)
	resp.ErrorCode, resp.ErrorMessage = whole.code, whole.text
	for _, asked := range req.Topics {
		t := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: asked.Topic}
		for i, p := range asked.Partitions {
			o := outcomeOf(errs[i])
			t.Partitions = append(t.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
				Partition:    p.Partition,
				ErrorCode:    o.code,
				ErrorMessage: o.text,
			})
		}
		errs = errs[len(asked.Partitions):]
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
