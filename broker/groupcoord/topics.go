package groupcoord

import (
	"iter"
	"slices"
	"sync"

	"strandline/broker/group/consumer"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// latestTopics caches the topics of the newest metadata image. It cannot rely on subscriber callbacks alone: a client
// may get the response to a topic change before they run, and its next heartbeat must see that change.
type latestTopics struct {
	watch Watch
	// onChange, unless it is nil, gets each change once and in order, before any call of get returns its result.
	onChange func(*image.Delta)
	mu       sync.Mutex
	last     *imageTopics
}

// get returns the topics of the image that Watch.Image returns now.
func (l *latestTopics) get() *imageTopics {
	l.mu.Lock()
	defer l.mu.Unlock()
	if img := l.watch.Image(); img != l.last.img {
		l.advance(img, image.Diff(l.last.img, img))
	}
	return l.last
}

// applyImage applies a metadata delta, so that the next call of get need not compare all topics.
func (l *latestTopics) applyImage(img *image.Image, d *image.Delta) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if img.Index() <= l.last.img.Index() {
		return
	}
	if d.From != l.last.img {
		d = image.Diff(l.last.img, img)
	}
	l.advance(img, d)
}

// advance moves on to img, given the delta d from the last image. The caller holds mu.
func (l *latestTopics) advance(img *image.Image, d *image.Delta) {
	l.last = l.last.withDelta(img, d)
	if l.onChange != nil {
		l.onChange(d)
	}
}

// imageTopics adapts the metadata image to consumer.Topics and classic.Topics.
type imageTopics struct {
	img *image.Image
	// version is a metadata log index at or after the last change of a topic, its partitions
	// or their racks. created is the same for the last topic creation or ACL change.
	version, created int64
	// racks says that at least one broker has a rack.
	racks bool
}

var _ consumer.Topics = (*imageTopics)(nil)

func newTopics(img *image.Image) *imageTopics {
	return &imageTopics{img: img, version: int64(img.Index()), created: int64(img.Index()), racks: anyBrokerHasRack(img)}
}

func anyBrokerHasRack(img *image.Image) bool {
	return slices.ContainsFunc(img.Brokers(), func(b *image.Broker) bool { return b.Rack != "" })
}

// withDelta returns the topics of img, given the delta d from the previous image.
func (t *imageTopics) withDelta(img *image.Image, d *image.Delta) *imageTopics {
	n := &imageTopics{img: img, version: t.version, created: t.created, racks: anyBrokerHasRack(img)}
	if img.Access().ACLs != t.img.Access().ACLs { // an ACL change can alter which topics a regex subscription matches
		n.created, n.version = int64(img.Index()), int64(img.Index())
	}
	for _, c := range d.Topics {
		if c.Old == nil {
			n.created, n.version = int64(img.Index()), int64(img.Index())
		} else if c.New == nil || placementChanged(c) {
			n.version = int64(img.Index())
		}
	}
	for _, b := range d.Brokers {
		if rackOf(b.Old) != rackOf(b.New) {
			n.version = int64(img.Index())
		}
	}
	return n
}

// placementChanged reports whether a topic's partition count or replica assignment changed.
func placementChanged(c image.TopicChange) bool {
	if len(c.Old.Partitions) != len(c.New.Partitions) {
		return true
	}
	return slices.ContainsFunc(c.Partitions, func(p int32) bool {
		return !slices.Equal(c.Old.Partitions[p].Replicas, c.New.Partitions[p].Replicas)
	})
}

func rackOf(b *image.Broker) string {
	if b == nil {
		return ""
	}
	return b.Rack
}

func (t *imageTopics) Topic(name string) (consumer.Topic, bool) {
	found, ok := t.img.Topic(name)
	if !ok {
		return consumer.Topic{}, false
	}
	return t.topic(found), true
}

func (t *imageTopics) TopicByID(id cluster.TopicID) (consumer.Topic, bool) {
	found, ok := t.img.TopicByID(id)
	if !ok {
		return consumer.Topic{}, false
	}
	return t.topic(found), true
}

func (t *imageTopics) PartitionCount(name string) int32 {
	found, ok := t.img.Topic(name)
	if !ok {
		return 0
	}
	return int32(len(found.Partitions))
}

func (t *imageTopics) topic(found *image.Topic) consumer.Topic {
	out := consumer.Topic{ID: found.ID, Name: found.Name, Partitions: int32(len(found.Partitions))}
	if !t.racks {
		return out
	}
	for _, p := range found.Partitions {
		var racks []string
		for _, id := range p.Replicas {
			if b, ok := t.img.Broker(id); ok && b.Rack != "" && !slices.Contains(racks, b.Rack) {
				racks = append(racks, b.Rack)
			}
		}
		out.Racks = append(out.Racks, racks)
	}
	return out
}

func (t *imageTopics) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for topic := range t.img.Topics() {
			if !yield(topic.Name) {
				return
			}
		}
	}
}

func (t *imageTopics) Version() int64        { return t.version }
func (t *imageTopics) CreatedVersion() int64 { return t.created }
