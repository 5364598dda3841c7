package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/request"
)

// createPartitions raises partition counts, each topic independently.
func (h *Handler) createPartitions(
	ctx context.Context, c call, req *kmsg.CreatePartitionsRequest,
) *kmsg.CreatePartitionsResponse {
	ctx, cancel := h.withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	resp := kmsg.NewPtrCreatePartitionsResponse()
	count := map[string]int{}
	for i := range req.Topics {
		count[req.Topics[i].Topic]++
	}
	var (
		asked []request.MorePartitions
		at    []int
	)
	for i := range req.Topics {
		t := &req.Topics[i]
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic = t.Topic
		switch {
		case count[t.Topic] == duplicateNameAnswered:
			continue
		case count[t.Topic] > 1:
			count[t.Topic] = duplicateNameAnswered
			bad := errorOutcome(codeInvalidRequest, "Duplicate topic name.")
			out.ErrorCode, out.ErrorMessage = bad.code, bad.text
		case !h.rights(c).May(access.Alter, access.Topic, t.Topic):
			out.ErrorCode = codeTopicAuthorizationFailed
		default:
			more := request.MorePartitions{Name: t.Topic, Total: t.Count}
			if t.Assignment != nil { // only null leaves the placement to the controller
				more.Assignment = [][]cluster.BrokerID{}
			}
			for j := range t.Assignment {
				more.Assignment = append(more.Assignment, brokerIDs(t.Assignment[j].Replicas))
			}
			asked, at = append(asked, more), append(at, len(resp.Topics))
		}
		resp.Topics = append(resp.Topics, out)
	}
	quota := mutationQuota[request.MorePartitions]{
		c.Conn, req.Version >= 3, partitionsAdded(h.cfg.Cluster.Image(), req.ValidateOnly),
	}
	asked, at = quota.admit(asked, at, func(i int, o outcome) {
		resp.Topics[i].ErrorCode, resp.Topics[i].ErrorMessage = o.code, o.text
	})
	if len(asked) == 0 {
		return resp
	}
	grow := request.CreatePartitions{
		Topics:            asked,
		ValidateOnly:      req.ValidateOnly,
		GuardCoordinators: !c.guardsInternalTopics(),
	}
	for i, err := range h.submitItemsToController(ctx, grow, len(asked)) {
		o := outcomeOf(err)
		quota.refundIfRefused(asked[i], o.code)
		if o.code == codeUnknownTopicOrPartition {
			o.text = nil
		}
		resp.Topics[at[i]].ErrorCode, resp.Topics[at[i]].ErrorMessage = o.code, o.text
	}
	return resp
}
