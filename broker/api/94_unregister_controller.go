package api

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

// unregisterController removes the registration of a stopped controller that is not a voter. A node has one
// registration for both roles, so a node that is also a broker stays registered until UnregisterBroker.
func (h *Handler) unregisterController(
	ctx context.Context, _ call, req *kmsg.UnregisterControllerRequest,
) *kmsg.UnregisterControllerResponse {
	ctx, cancel := h.withTimeout(ctx, 0)
	defer cancel()
	resp := kmsg.NewPtrUnregisterControllerResponse()
	o := h.forgetController(ctx, cluster.BrokerID(req.ControllerID))
	resp.ErrorCode, resp.ErrorMessage = o.code, o.text
	return resp
}

func (h *Handler) forgetController(ctx context.Context, id cluster.BrokerID) outcome {
	quorum, err := h.cfg.Cluster.Quorum()
	img := h.cfg.Cluster.Image()
	node, known := img.Node(id)
	_, broker := img.Broker(id)
	switch {
	case err != nil:
		return outcomeOf(err)
	case quorum.Leader == id && id != cluster.NoBroker:
		return errorOutcome(codeInvalidRequest, "Controller cannot unregister itself while it is active.")
	case slices.ContainsFunc(quorum.Replicas, func(r watch.QuorumReplica) bool { return r.Node == id && r.Voter }):
		return errorOutcome(codeInvalidRequest, fmt.Sprintf("Node %d is a voter. Remove it from the voters first.", id))
	case !known || !slices.Contains(node.Roles, config.RoleController):
		return errorOutcome(codeControllerIDNotRegistered, fmt.Sprintf("Controller ID %d is not currently registered.", id))
	case broker:
		return outcome{}
	}
	_, err = h.cfg.Cluster.Submit(ctx, request.UnregisterBroker{Broker: id})
	return outcomeOf(err)
}
