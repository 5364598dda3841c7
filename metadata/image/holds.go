package image

import (
	"strandline/internal/cluster"
	"strandline/metadata/command"
)

// RecoveryLevel is the metadata level that a recovery from the object store needs. The first recovery raises it.
const RecoveryLevel cluster.FeatureLevel = 4

// RecoveryObstacle says why nothing can be recovered from the object store yet, or "".
func (i *Image) RecoveryObstacle() string { return i.obstacle("A recovery needs", RecoveryLevel) }

// Recovering reports whether the recovery of a whole cluster has begun and not ended.
func (i *Image) Recovering() bool { return i.meta.Recovering }

// RecoveryPending reports whether a recovery runs, has topics left, or waits for `tier resume`.
func (i *Image) RecoveryPending() bool {
	return i.Recovering() || i.RestWaits() || len(i.Held(cluster.HoldOffline))+len(i.Held(cluster.HoldDeletion)) > 0
}

// Held returns the names of the topics that a recovery has put under the given hold.
func (i *Image) Held(hold cluster.Hold) (names []string) {
	for t := range i.Topics() {
		if t.Hold == hold {
			names = append(names, t.Name)
		}
	}
	return names
}

func (b *builder) topicHeld(r command.TopicHeld) error {
	if p := b.to.pending[r.Topic]; p != nil && p.topic != nil {
		next, topic := *p, *p.topic
		next.topic, topic.Hold = &topic, r.Hold
		b.setPending(r.Topic, &next)
		return nil
	}
	if b.topic(r.Topic) == nil {
		return refuse("topic %s does not exist", r.Topic)
	}
	t := b.touch(r.Topic)
	t.now.Hold, t.configs = r.Hold, true
	return nil
}
