package replicas

import (
	"cmp"
	"slices"
	"sync"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/metadata/image"
)

// changeInbox collects changes until the applier goroutine takes them. Changes to the same partition are merged, so its
// size is bounded by the number of partitions.
type changeInbox struct {
	self cluster.BrokerID
	kick chan struct{} // cap 1

	mu      sync.Mutex
	pending changeBatch
}

// replicaFailure is a replica that went offline.
type replicaFailure struct {
	tp  cluster.TopicPartition
	err error
}

// affectedReplicas returns the hosted replicas that the changes may concern.
func (c changeBatch) affectedReplicas(hosted *registry) (some []*replica) {
	if c.all {
		for _, r := range hosted.all() {
			some = append(some, r)
		}
		return some
	}
	for _, tp := range c.changed.Sorted() {
		if r := hosted.lookup(tp); r != nil {
			some = append(some, r)
		}
	}
	return some
}

// changeBatch is one batch of changes for the applier.
type changeBatch struct {
	img     *image.Image // nil if the image has not changed
	all     bool         // reconcile every replica, not only the changed ones
	changed due.Set
	// reconfigured has the partitions in changed whose topic has changed as a whole.
	reconfigured due.Set
	remote       map[cluster.TopicPartition]struct{}
	offline      []replicaFailure
}

func (i *changeInbox) update(fn func(*changeBatch)) {
	i.mu.Lock()
	fn(&i.pending)
	i.mu.Unlock()
	chans.Signal(i.kick)
}

// onImage queues the changes of a new metadata image.
func (i *changeInbox) onImage(img *image.Image, d *image.Delta) {
	i.update(func(w *changeBatch) {
		w.img = img
		for _, t := range d.Topics {
			topic := t.Topic()
			for _, n := range t.Partitions {
				w.changed.Add(cluster.TopicPartition{Topic: topic.ID, Partition: n})
			}
			if t.New == nil || t.Configs {
				for n := range topic.Partitions {
					tp := cluster.TopicPartition{Topic: topic.ID, Partition: int32(n)}
					w.changed.Add(tp)
					w.reconfigured.Add(tp)
				}
			}
		}
		// Recheck every replica: a change of its own registration may fence or unfence this broker, and
		// a changed broker config, or another broker's retention, affects the settings of every topic.
		if slices.ContainsFunc(d.Brokers, i.concernsSelf) || d.BrokerConfigsChanged() || d.LimitsChanged() {
			w.all = true
		}
		if d.DeletedAtSourceChanged() { // this starts or ends the retention of some mirror topic
			w.all = true
		}
	})
}

func (i *changeInbox) concernsSelf(c image.BrokerChange) bool {
	return cmp.Or(c.New, c.Old).ID == i.self
}

// onCatalogChange queues a partition whose entry in the catalog of remote segments has changed.
func (i *changeInbox) onCatalogChange(tp cluster.TopicPartition) {
	i.update(func(w *changeBatch) {
		if w.remote == nil {
			w.remote = map[cluster.TopicPartition]struct{}{}
		}
		w.remote[tp] = struct{}{}
	})
}

func (i *changeInbox) markAllChanged() { i.update(func(w *changeBatch) { w.all = true }) }

func (i *changeInbox) addFailure(tp cluster.TopicPartition, err error) {
	i.update(func(w *changeBatch) { w.offline = append(w.offline, replicaFailure{tp, err}) })
}

func (i *changeInbox) take() changeBatch {
	i.mu.Lock()
	defer i.mu.Unlock()
	w := i.pending
	i.pending = changeBatch{}
	return w
}
