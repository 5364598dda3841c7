package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/access"
)

// deleteShareGroupOffsets deletes an empty share group's offsets for all partitions of the requested topics.
func (h *Handler) deleteShareGroupOffsets(
	ctx context.Context, c call, req *kmsg.DeleteShareGroupOffsetsRequest,
) *kmsg.DeleteShareGroupOffsetsResponse {
	resp := kmsg.NewPtrDeleteShareGroupOffsetsResponse()
	if !h.shareGroupsEnabled() {
		resp.ErrorCode = codeUnsupportedVersion
		return resp
	}
	img := h.cfg.Cluster.Image()
	topics := map[cluster.TopicID]bool{}
	for _, t := range req.Topics {
		topic, code := h.permittedTopic(c, access.Read, img, false, t.Topic, [16]byte{})
		out := kmsg.DeleteShareGroupOffsetsResponseTopic{
			Topic:        t.Topic,
			ErrorCode:    code,
			ErrorMessage: defaultErrorMessage(code),
		}
		if code == codeNone {
			out.TopicID, topics[topic.ID] = topic.ID, true
		}
		resp.Topics = append(resp.Topics, out)
	}
	var had map[cluster.TopicID]bool
	err := h.changeShareOffsets(ctx, req.GroupID, func() (err error) {
		had, err = h.cfg.ShareGroups.DeleteQueues(ctx, req.GroupID, topics)
		return err
	})
	if err != nil {
		resp.ErrorCode = h.groupErrorCode(req.Key(), req.GroupID, err)
		resp.ErrorMessage = new(messageOf(err))
		resp.Topics = nil
	}
	for i := range resp.Topics {
		if t := &resp.Topics[i]; t.ErrorCode == codeNone && !had[t.TopicID] {
			t.TopicID = [16]byte{}
			t.ErrorCode = codeUnknownTopicOrPartition
			t.ErrorMessage = new("There is no offset information to delete.")
		}
	}
	return resp
}
