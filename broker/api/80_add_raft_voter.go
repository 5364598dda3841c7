package api

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// addRaftVoter makes an observer a voter once it has caught up. The directory id and
// the listeners may be left out, since the observer has registered both.
//
// Versions: v1 may ask for a response before the change is committed, but this broker always waits for the commit.
func (h *Handler) addRaftVoter(ctx context.Context, _ call, req *kmsg.AddRaftVoterRequest) *kmsg.AddRaftVoterResponse {
	add := request.AddVoter{Node: cluster.BrokerID(req.VoterID), Directory: req.VoterDirectoryID}
	for i, l := range req.Listeners {
		if i == 0 || slices.Index(h.cfg.Broker.ControllerListeners, strings.ToUpper(l.Name)) == 0 {
			add.Address = config.Endpoint{Host: l.Host, Port: int32(l.Port)}.Address()
		}
	}
	resp := kmsg.NewPtrAddRaftVoterResponse()
	resp.ErrorCode, resp.ErrorMessage = h.changeVoters(ctx, req.ClusterID, req.TimeoutMillis, add)
	return resp
}

func (h *Handler) changeVoters(
	ctx context.Context, clusterID *string, timeoutMs int32, change request.Request,
) (code int16, text *string) {
	if own := h.cfg.Cluster.Image().ClusterID(); clusterID != nil && *clusterID != own {
		return codeInconsistentClusterID,
			new(fmt.Sprintf("The request is meant for another cluster than %s.", own))
	}
	ctx, cancel := h.withTimeout(ctx, timeoutMs)
	defer cancel()
	_, err := h.cfg.Cluster.Submit(ctx, change)
	o := outcomeOf(err)
	return o.code, o.text
}
