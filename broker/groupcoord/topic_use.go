package groupcoord

import (
	"context"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/metadata/image"
)

// addUseByOffsets marks the listed groups that have offsets in a topic. It costs one lookup for each group, however many
// offsets that has.
func addUseByOffsets(
	ctx context.Context, r coordruntime.Reader, img *image.Image, name string, list []group.Listing,
) error {
	topic, exists := img.Topic(name)
	if !exists {
		return nil
	}
	for i, l := range list {
		if err := ctx.Err(); err != nil {
			return err
		}
		use, err := useByOffsets(r, topic, l)
		if err != nil {
			return err
		}
		if img.Recovering() { // the group's offsets may be yet to come
			use = group.PossibleUse
		}
		list[i].Use = max(l.Use, use)
	}
	return nil
}

func useByOffsets(r coordruntime.Reader, topic *image.Topic, l group.Listing) (group.TopicUse, error) {
	if l.Type == group.Share {
		for _, err := range r.Scan(group.ViewTopicPrefix(group.QueueKind, l.GroupID, string(topic.ID[:]))) {
			return group.HasOffsets, err
		}
		return group.NoUse, nil
	}
	for e, err := range r.Scan(group.ViewTopicPrefix(group.OffsetKind, l.GroupID, topic.Name)) {
		if err != nil {
			return group.NoUse, err
		}
		switch o, unreadable := group.ParseOffset(e.Value); {
		case unreadable != nil:
			return group.PossibleUse, nil // a request for the group reports the error
		case o.MatchesTopic(topic.ID):
			return group.HasOffsets, nil
		}
	}
	return group.NoUse, nil
}
