package txnroute

import (
	"context"
	"errors"
	"sync"
	"time"

	"strandline/broker/partition"
	"strandline/broker/txn"
	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

const (
	// slowMarkerThreshold is how long a marker may take before it is worth a warning.
	slowMarkerThreshold = 15 * time.Second
	// metadataCatchUpTimeout bounds one attempt to confirm that a topic was deleted.
	metadataCatchUpTimeout = 2 * time.Second
)

// WriteMarkers returns nil once a marker is committed on all of the partitions that
// still exist. It retries for as long as that takes. It fails with
// txn.ErrCoordinatorFenced, with txn.ErrNotCoordinator after Close, or with ctx's error.
//
// The caller must not start the producer's next transaction until WriteMarkers has returned nil. It must not call
// WriteMarkers again for the same transaction until the first call has returned or its ctx has ended.
func (r *Router) WriteMarkers(ctx context.Context, m Marker, partitions []txn.Partition) error {
	d := newMarkerDelivery(r, m, partitions)
	slow := time.NewTimer(slowMarkerThreshold)
	defer slow.Stop()
	var retry <-chan time.Time
	for refusals, due := 0, true; ; {
		img, changed := r.image()
		if due {
			d.send(ctx, img)
		}
		p := d.progress()
		switch {
		case p.left == 0:
			return nil
		case p.fenced:
			return txn.ErrCoordinatorFenced
		case p.unknown && due && d.catchUpMetadata(ctx):
			continue
		case p.refused && retry == nil:
			retry, refusals = time.After(backoff.Pause(refusals, backoffMin, backoffMax)), refusals+1
		}
		if due {
			d.outdated, due = changed, false
		}
		select {
		case <-d.answered:
		case <-retry:
			retry, due = nil, true
		case <-d.outdated:
			retry = nil
			due = true
			refusals = 0
		case <-slow.C:
			slow.Reset(warnInterval)
			r.warn(
				"a transaction cannot end until its marker is committed; bring the partition's replicas back, as `strandline cluster status` advises",
				"transactional_id",
				m.TransactionalID,
				"partitions",
				p.left,
				"topic",
				p.example.name.Topic,
				"partition",
				p.example.name.Partition,
				"reason",
				p.example.state,
			)
		case <-ctx.Done():
			return ctx.Err()
		case <-r.ctx.Done():
			return txn.ErrNotCoordinator
		}
	}
}

// markerDelivery is the state of one WriteMarkers.
type markerDelivery struct {
	r        *Router
	marker   Marker
	answered chan struct{}   // capacity 1; signals a reply
	outdated <-chan struct{} // closed when the image of the last send is outdated
	caughtUp bool            // the image has caught up, so a topic missing from it was deleted

	mu      sync.Mutex
	targets []markerTarget
	fenced  bool
}

// markerTarget is one partition that must get the marker.
type markerTarget struct {
	name txn.Partition
	// partitionEpoch is the partition and leader epoch to which the marker was last sent. The topic id is resolved only
	// once, so a topic that is recreated under the same name counts as deleted.
	partitionEpoch
	last  *brokerCall // the latest call, or nil; only its reply counts (R2)
	state error       // why the marker is still missing, or nil
}

// brokerCall is one call that carries a marker to the partitions that one broker leads.
type brokerCall struct {
	to      []partitionEpoch
	targets []*markerTarget // targets[i] belongs to to[i]
}

func newMarkerDelivery(r *Router, m Marker, partitions []txn.Partition) *markerDelivery {
	d := &markerDelivery{
		r:        r,
		marker:   m,
		answered: make(chan struct{}, 1),
		targets:  make([]markerTarget, len(partitions)),
	}
	for i, p := range partitions {
		d.targets[i] = markerTarget{name: p, state: errUnknownTopic}
	}
	return d
}

// send makes one call to each broker that has markers to write.
func (d *markerDelivery) send(ctx context.Context, img *image.Image) {
	for broker, p := range d.groupByLeader(img) {
		c, answer := markerCall{d.marker, p.to}, func(outcome reply) { d.recordReply(p, outcome) }
		if broker == d.r.cfg.Self {
			d.r.serveMarkers(ctx, c, answer)
		} else {
			d.r.call(ctx, broker, c, replyHandler{len(p.to), answer})
		}
	}
}

// groupByLeader groups the partitions to which the marker must be sent by their leaders.
func (d *markerDelivery) groupByLeader(img *image.Image) map[cluster.BrokerID]*brokerCall {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, current := coordinatorOf(img, d.marker.TransactionalID); int32(current.epoch) > d.marker.CoordinatorEpoch {
		d.fenced = true
		return nil
	}
	calls := map[cluster.BrokerID]*brokerCall{}
	for i := range d.targets {
		t := &d.targets[i]
		leader := t.resolveLeader(img, d.caughtUp)
		if leader == cluster.NoBroker {
			continue
		}
		p := calls[leader]
		if p == nil {
			p = &brokerCall{}
			calls[leader] = p
		}
		p.to, p.targets = append(p.to, t.partitionEpoch), append(p.targets, t)
		t.last, t.state = p, errMarkerPending
	}
	return calls
}

// resolveLeader updates a target from the image. It returns the broker to send the marker to, or NoBroker.
func (t *markerTarget) resolveLeader(img *image.Image, caughtUp bool) cluster.BrokerID {
	if t.state == nil {
		return cluster.NoBroker
	}
	if t.tp.Topic.IsZero() {
		// No transaction can write to a mirror topic, so one of this name has replaced the transaction's topic.
		if topic, ok := img.Topic(t.name.Topic); ok && topic.Mirror() == "" &&
			int(t.name.Partition) < len(topic.Partitions) {
			t.tp = cluster.TopicPartition{Topic: topic.ID, Partition: t.name.Partition}
		} else if !caughtUp {
			return cluster.NoBroker
		}
	}
	switch _, p, ok := img.Partition(t.tp); {
	case !ok:
		t.last, t.state = nil, nil
	case p.Leader == cluster.NoBroker:
		t.last, t.state = nil, errNoLeader
	case t.last == nil || p.LeaderEpoch != t.epoch:
		t.epoch = p.LeaderEpoch
		return p.Leader
	}
	return cluster.NoBroker
}

// recordReply updates a call's targets from the broker's reply.
func (d *markerDelivery) recordReply(p *brokerCall, outcome reply) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, t := range p.targets {
		err := outcome[i]
		switch {
		case t.last != p || errors.Is(err, errMarkerPending):
			continue
		case errors.Is(err, partition.ErrCoordinatorFenced):
			d.fenced = true
		case errors.Is(err, partition.ErrInvalidProducerEpoch):
			// No retry can succeed, and waiting would block the transactional id for ever.
			d.r.warn(
				"a partition refused a marker because it has seen a later epoch of the producer; check it with strandline txn find-hanging",
				"transactional_id",
				d.marker.TransactionalID,
				"topic",
				t.name.Topic,
				"partition",
				t.name.Partition,
			)
			err = nil
		}
		t.last, t.state = nil, err
	}
	chans.Signal(d.answered)
}

// deliveryProgress sums up the targets that still lack the marker.
type deliveryProgress struct {
	left    int
	example markerTarget
	fenced  bool
	unknown bool // some target is missing from the metadata image
	refused bool // some target needs a retry even without a metadata change
}

func (d *markerDelivery) progress() deliveryProgress {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := deliveryProgress{fenced: d.fenced}
	for _, t := range d.targets {
		if t.state != nil {
			p.left, p.example = p.left+1, t
			p.unknown = p.unknown || t.tp.Topic.IsZero()
			p.refused = p.refused || (t.last == nil && !errors.Is(t.state, errNoLeader))
		}
	}
	return p
}

// catchUpMetadata waits for the metadata image to catch up with the controller, so that a topic still missing is known
// to be deleted.
func (d *markerDelivery) catchUpMetadata(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, metadataCatchUpTimeout)
	defer cancel()
	d.caughtUp = d.r.cfg.Watch.CatchUp(ctx) == nil
	return d.caughtUp
}
