package api

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Endpoint types of DescribeCluster.
const (
	brokerEndpoints     int8 = 1
	controllerEndpoints int8 = 2
)

// describeCluster lists the brokers.
//
// Versions: v1 adds the endpoint type (brokers or controllers), and v2 the option to include fenced brokers.
func (h *Handler) describeCluster(
	ctx context.Context, c call, req *kmsg.DescribeClusterRequest,
) *kmsg.DescribeClusterResponse {
	img := h.cfg.Cluster.Image()
	resp := kmsg.NewPtrDescribeClusterResponse()
	resp.EndpointType, resp.ControllerID = brokerEndpoints, -1
	resp.ClusterAuthorizedOperations = operationsNotRequested
	h.addStatusResponse(ctx, c, req, resp)
	switch req.EndpointType {
	case brokerEndpoints:
	case controllerEndpoints:
		resp.ErrorCode = codeMismatchedEndpointType
		resp.ErrorMessage = new(
			"The request was sent to an endpoint of type BROKER, but we wanted an endpoint of type CONTROLLER")
		return resp
	default:
		resp.ErrorCode = codeUnsupportedEndpointType
		resp.ErrorMessage = new(fmt.Sprintf("Unsupported endpoint type %d", req.EndpointType))
		return resp
	}
	resp.ClusterID, resp.ControllerID = img.ClusterID(), h.advertisedControllerID(img, c.Listener)
	if req.IncludeClusterAuthorizedOperations {
		resp.ClusterAuthorizedOperations = h.authorizedClusterOperations(c)
	}
	for _, b := range img.Brokers() {
		e, ok := endpointOn(b, c.Listener)
		if !ok || (b.Fenced && !req.IncludeFencedBrokers) {
			continue
		}
		out := kmsg.NewDescribeClusterResponseBroker()
		out.NodeID = e.id
		out.Host = e.host
		out.Port = e.port
		out.Rack = e.rack
		out.IsFenced = b.Fenced
		resp.Brokers = append(resp.Brokers, out)
	}
	return resp
}
