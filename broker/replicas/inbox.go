package replicas

import (
	"sync"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// inbox gathers changes until the applier takes them. Its size is bounded by the
// number of partitions: changes of one thing merge.
type inbox struct {
	kick chan struct{} // cap 1

	mu      sync.Mutex
	img     *image.Image
	all     bool // reconcile every replica, not only the changed ones
	changed map[cluster.TopicPartition]struct{}
	remote  map[cluster.TopicPartition]struct{}
	offline []failure
}

// failure is a replica that went offline.
type failure struct {
	tp  cluster.TopicPartition
	err error
}

// concerned returns the hosted replicas that the changes may concern.
func (w work) concerned(hosted *registry) (some []*replica) {
	if w.all {
		for _, r := range hosted.all() {
			some = append(some, r)
		}
		return some
	}
	for tp := range w.changed {
		if r := hosted.lookup(tp); r != nil {
			some = append(some, r)
		}
	}
	return some
}

// work is one batch of changes for the applier.
type work struct {
	img     *image.Image // nil if the image has not changed
	all     bool
	changed map[cluster.TopicPartition]struct{}
	remote  map[cluster.TopicPartition]struct{}
	offline []failure
}

func (b *inbox) change(fn func()) {
	b.mu.Lock()
	fn()
	b.mu.Unlock()
	chans.Signal(b.kick)
}

// image queues the changes of a new metadata image.
func (b *inbox) image(img *image.Image, d *image.Delta) {
	b.change(func() {
		b.img = img
		if b.changed == nil {
			b.changed = map[cluster.TopicPartition]struct{}{}
		}
		for _, t := range d.Topics {
			topic := t.Topic()
			for _, n := range t.Partitions {
				b.changed[cluster.TopicPartition{Topic: topic.ID, Partition: n}] = struct{}{}
			}
			if t.New == nil || t.Configs {
				for n := range topic.Partitions {
					b.changed[cluster.TopicPartition{Topic: topic.ID, Partition: int32(n)}] = struct{}{}
				}
			}
		}
		// A change of brokers may fence or unfence this one; one of broker
		// configs changes every topic's settings.
		if len(d.Brokers) > 0 || d.BrokerConfigsChanged() {
			b.all = true
		}
	})
}

// catalog queues a partition whose entry in the catalog of remote segments has changed.
func (b *inbox) catalog(tp cluster.TopicPartition) {
	b.change(func() {
		if b.remote == nil {
			b.remote = map[cluster.TopicPartition]struct{}{}
		}
		b.remote[tp] = struct{}{}
	})
}

func (b *inbox) everything() { b.change(func() { b.all = true }) }

func (b *inbox) failed(tp cluster.TopicPartition, err error) {
	b.change(func() { b.offline = append(b.offline, failure{tp, err}) })
}

func (b *inbox) take() work {
	b.mu.Lock()
	defer b.mu.Unlock()
	w := work{img: b.img, all: b.all, changed: b.changed, remote: b.remote, offline: b.offline}
	b.img, b.all, b.changed, b.remote, b.offline = nil, false, nil, nil, nil
	return w
}
