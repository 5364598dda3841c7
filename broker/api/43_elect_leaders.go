package api

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/extension"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// electLeaders holds preferred or unclean elections. Null topics mean all
// partitions, and the answer then leaves out those that needed no election. A preferred election is answered once its
// leader has moved, or has failed to in time.
//
// Versions: 1 adds the kind of election and an error code for the whole request.
func (h *Handler) electLeaders(ctx context.Context, c call, req *kmsg.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	if req.ElectionType == extension.AdminActionElectionType && h.cfg.RunAction != nil {
		return h.runAdminAction(ctx, c, req)
	}
	ctx, cancel := h.withTimeout(ctx, req.TimeoutMillis)
	defer cancel()
	resp := kmsg.NewPtrElectLeadersResponse()
	topics, all := req.Topics, req.Topics == nil
	if all {
		if resp.ErrorCode = codeOf(h.cfg.CatchUp(ctx)); resp.ErrorCode != codeNone {
			return resp
		}
		topics = everyPartition(h.cfg.Cluster.Image())
	}
	errs, err := h.elect(ctx, request.ElectionKind(req.ElectionType), topics)
	resp.ErrorCode = codeOf(err)
	if err != nil && all {
		return resp
	}
	for _, asked := range topics {
		t := kmsg.ElectLeadersResponseTopic{Topic: asked.Topic}
		for i, partition := range asked.Partitions {
			if all && (errors.Is(errs[i], request.ErrElectionNotNeeded) || errors.Is(errs[i], request.ErrUnknownTopic)) {
				continue
			}
			o := outcomeOf(errs[i])
			t.Partitions = append(t.Partitions, kmsg.ElectLeadersResponseTopicPartition{
				Partition:    partition,
				ErrorCode:    o.code,
				ErrorMessage: o.text,
			})
		}
		errs = errs[len(asked.Partitions):]
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

// elect submits leader elections to the controller. It returns an error per partition, and a request-level error.
func (h *Handler) elect(
	ctx context.Context, kind request.ElectionKind, topics []kmsg.ElectLeadersRequestTopic,
) ([]error, error) {
	var elections []request.Election
	for _, t := range topics {
		for _, partition := range t.Partitions {
			elections = append(elections, request.Election{Topic: t.Topic, Partition: partition})
		}
	}
	if int8(kind) == extension.ChosenLeaderElectionType && setLeaderCandidates(elections, topics) {
		kind = request.ElectNamed
	} else if kind != request.ElectPreferred && kind != request.ElectUnclean {
		err := request.Refuse(request.ErrInvalidRequest, "Election type %d is neither preferred (0) nor unclean (1).", kind)
		return slices.Repeat([]error{err}, len(elections)), err
	}
	done, err := h.submitItemsWithRequestError(
		ctx,
		request.ElectLeaders{Kind: kind, Partitions: elections, Wait: handoverWait(ctx)},
		len(elections),
	)
	return done.Errs, err
}

// handoverWait returns how long the controller may wait for leaders to hand over. The rest of the request's time is
// for the answer, which says more than a timeout would.
func handoverWait(ctx context.Context) time.Duration {
	deadline, _ := ctx.Deadline()
	left := time.Until(deadline)
	return max(left-min(left/2, time.Second), time.Millisecond)
}

func everyPartition(img *image.Image) []kmsg.ElectLeadersRequestTopic {
	var topics []kmsg.ElectLeadersRequestTopic
	for t := range img.Topics() {
		topics = append(topics, kmsg.ElectLeadersRequestTopic{Topic: t.Name, Partitions: partitionNumbers(t)})
	}
	return topics
}

func partitionNumbers(t *image.Topic) []int32 {
	numbers := make([]int32, len(t.Partitions))
	for i := range numbers {
		numbers[i] = int32(i)
	}
	return numbers
}
