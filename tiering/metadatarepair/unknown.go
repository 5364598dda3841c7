package metadatarepair

import (
	"context"
	"time"

	"strandline/internal/cluster"
	"strandline/tiering/inventory"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/restoreddisks"
	"strandline/tiering/segmentobject"
)

// unknownTopicSearchTimeout bounds the search for unknown topics, which delays the start.
const unknownTopicSearchTimeout = 10 * time.Second

// reportUnknownTopics warns of each topic that has segments in the store and that the
// repaired metadata does not know. It is not restored: it may belong to a copy of
// this broker, and its name may be in use. tieredLater reports that a known, untiered topic has segments.
func (r *Repairer) reportUnknownTopics(ctx context.Context, store objstore.Store) (tieredLater bool, _ error) {
	img := r.cfg.Metadata.Image()
	owner, found, err := location.NewOwnership(location.OwnershipConfig{Store: store}).PeekOwner(ctx,
		restoreddisks.StartupStoreResponseTimeout)
	if err != nil || !found || owner.ClusterID != img.ClusterID() {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, unknownTopicSearchTimeout)
	defer cancel()
	w := manifest.Writer{Store: store, Layout: manifest.Layout{Store: store.Location(), Location: owner.LocationID}}
	settled := map[cluster.TopicID]bool{}
	for t := range img.Topics() {
		settled[t.ID] = true
	}
	for _, t := range r.cfg.Metadata.Catalog().DeletedTopics() {
		settled[t.Topic] = true
	}
	err = inventory.SkimPartitions(ctx, w, w.Layout.Root(), func(tp cluster.TopicPartition, first objstore.Info) {
		// A partition's segments sort before its other objects.
		if _, isSegment := manifest.SegmentBase(first.Key); !isSegment {
			return
		}
		if t, known := img.TopicByID(tp.Topic); known && !t.Tiered {
			tieredLater = true
		}
		if !settled[tp.Topic] {
			settled[tp.Topic] = true
			r.reportUnknownTopic(ctx, w, tp, first)
		}
	})
	return tieredLater, err
}

func (r *Repairer) reportUnknownTopic(
	ctx context.Context, w manifest.Writer, tp cluster.TopicPartition, segment objstore.Info,
) {
	name := "(unreadable)"
	if m, _ := w.Latest(ctx, tp); m != nil && m.Deleted {
		return
	} else if m != nil {
		name = m.TopicName
	} else if x, err := segmentobject.OpenIndex(ctx, w.Store, segment.Key, segment.Bytes); err == nil {
		name = x.Footer().TopicName
	}
	r.cfg.Logger.Warn(
		"the object store has records of a topic that this broker does not know; they are neither served nor deleted",
		"topic", name, "topic_id", tp.Topic, "objects", w.Layout.Root()+"*/"+tp.Topic.String()+"/",
		"remedy", "to serve them, run strandline tier recover --topic "+tp.Topic.String()+
			"; if they may be lost and no copy of this broker uses them, delete the objects")
}
