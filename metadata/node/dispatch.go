package node

import (
	"cmp"
	"slices"
	"sync"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/state"
)

// dispatcher delivers changes to subscribers, from one goroutine. Changes that
// arrive while it is busy are merged into one delta; so its memory is bounded by
// the number of partitions, and the state never waits for a subscriber.
type dispatcher struct {
	wake chan struct{} // capacity 1
	stop chan struct{}
	done chan struct{}

	mu         sync.Mutex
	image      *image.Image
	delta      *image.Delta             // from the previous image to the current one
	topics     map[cluster.TopicID]bool // changed since the last delivery
	partitions map[cluster.TopicPartition]bool
	images     []*imageSubscriber
	catalogs   []*catalogSubscriber
}

type imageSubscriber struct {
	fn   func(*image.Image, *image.Delta)
	last *image.Image // the last image delivered; nil before the first call
	subscription
}

type catalogSubscriber struct {
	fn func(cluster.TopicPartition)
	subscription
}

// subscription guards a subscriber's callback, so that cancel waits for a running call.
type subscription struct {
	mu       sync.Mutex
	canceled bool
}

// call runs f unless the subscription has ended.
func (s *subscription) call(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.canceled {
		f()
	}
}

func (s *subscription) cancel() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.canceled = true
}

func startDispatcher(img *image.Image) *dispatcher {
	d := &dispatcher{
		wake:       make(chan struct{}, 1),
		stop:       make(chan struct{}),
		done:       make(chan struct{}),
		image:      img,
		topics:     map[cluster.TopicID]bool{},
		partitions: map[cluster.TopicPartition]bool{},
	}
	go d.run()
	return d
}

// enqueueChange queues a change of the state for the subscribers. It does not block.
func (d *dispatcher) enqueueChange(c state.Change) {
	d.mu.Lock()
	d.image, d.delta = c.Image, c.Delta
	for _, t := range c.Delta.Topics {
		d.topics[t.Topic().ID] = true
	}
	for _, tp := range c.Partitions {
		d.partitions[tp] = true
	}
	d.mu.Unlock()
	d.wakeUp()
}

func (d *dispatcher) wakeUp() { chans.Signal(d.wake) }

func (d *dispatcher) run() {
	defer close(d.done)
	for {
		select {
		case <-d.stop:
			return
		case <-d.wake:
			d.deliver()
		}
	}
}

func (d *dispatcher) deliver() {
	d.mu.Lock()
	img, delta := d.image, d.delta
	images, catalogs := slices.Clone(d.images), slices.Clone(d.catalogs)
	topics, partitions := d.topics, d.partitions
	d.topics, d.partitions = map[cluster.TopicID]bool{}, map[cluster.TopicPartition]bool{}
	d.mu.Unlock()

	diffs := map[*image.Image]*image.Delta{} // keyed by the image that the delta starts from
	if delta != nil {
		diffs[delta.From] = delta
	}
	for _, s := range images {
		first := s.last == nil
		if first {
			s.last = image.Empty()
		}
		if s.last == img {
			continue
		}
		c := diffs[s.last]
		if c == nil && first {
			c = image.Diff(s.last, img)
		} else if c == nil {
			c = image.DiffOfTopics(s.last, img, topics)
			diffs[s.last] = c
		}
		if c.Empty() && !first {
			continue // only the index changed, which the next delta covers
		}
		s.call(func() { s.fn(img, c) })
		s.last = img
	}
	for _, tp := range sortedPartitions(partitions) {
		for _, s := range catalogs {
			s.call(func() { s.fn(tp) })
		}
	}
}

func sortedPartitions(set map[cluster.TopicPartition]bool) []cluster.TopicPartition {
	out := make([]cluster.TopicPartition, 0, len(set))
	for tp := range set {
		out = append(out, tp)
	}
	slices.SortFunc(out, func(a, b cluster.TopicPartition) int {
		return cmp.Or(slices.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
	})
	return out
}

func (d *dispatcher) subscribe(fn func(*image.Image, *image.Delta)) (cancel func()) {
	s := &imageSubscriber{fn: fn}
	d.mu.Lock()
	d.images = append(d.images, s)
	d.mu.Unlock()
	d.wakeUp()
	return func() {
		d.mu.Lock()
		d.images = slices.DeleteFunc(d.images, func(o *imageSubscriber) bool { return o == s })
		d.mu.Unlock()
		s.cancel()
	}
}

func (d *dispatcher) subscribeCatalog(fn func(cluster.TopicPartition)) (cancel func()) {
	s := &catalogSubscriber{fn: fn}
	d.mu.Lock()
	d.catalogs = append(d.catalogs, s)
	d.mu.Unlock()
	return func() {
		d.mu.Lock()
		d.catalogs = slices.DeleteFunc(d.catalogs, func(o *catalogSubscriber) bool { return o == s })
		d.mu.Unlock()
		s.cancel()
	}
}

// close ends the goroutine, after a running delivery.
func (d *dispatcher) close() {
	close(d.stop)
	<-d.done
}
