package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
)

// heartbeat renews a classic member's session. While the coordinator is loading, the
// member gets no error.
func (h *Handler) heartbeat(ctx context.Context, _ call, req *kmsg.HeartbeatRequest) *kmsg.HeartbeatResponse {
	resp := kmsg.NewPtrHeartbeatResponse()
	err := h.cfg.Groups.Heartbeat(ctx, req.Group, group.HeartbeatRequest{
		MemberID:   req.MemberID,
		InstanceID: stringOrEmpty(req.InstanceID),
		Generation: req.Generation,
	})
	if err != nil && !errors.Is(err, group.ErrCoordinatorLoading) {
		resp.ErrorCode = h.groupErrorCode(req.Key(), req.Group, err)
	}
	return resp
}
