package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// removeRaftVoter makes a voter an observer. The directory id may be left out.
func (h *Handler) removeRaftVoter(
	ctx context.Context, _ call, req *kmsg.RemoveRaftVoterRequest,
) *kmsg.RemoveRaftVoterResponse {
	resp := kmsg.NewPtrRemoveRaftVoterResponse()
	resp.ErrorCode, resp.ErrorMessage = h.changeVoters(ctx, req.ClusterID, 0,
		request.RemoveVoter{Node: cluster.BrokerID(req.VoterID), Directory: req.VoterDirectoryID})
	return resp
}
