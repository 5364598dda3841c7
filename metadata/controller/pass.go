package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// pass collects the partition changes of one request or one reconciliation.
type pass struct {
	c         *Controller
	clustered bool
	brokers   map[cluster.BrokerID]*image.Broker
	layers    config.Layers
	defaults  config.TopicDefaults
	load      *load
	won       map[cluster.BrokerID]int

	pack    packer
	changed map[cluster.TopicPartition]*image.Partition // new partition states that are not in the image yet
	rated   []*image.Topic                              // topics with a reassignment rate, in which a reassignment has ended
}

func (c *Controller) newPass() *pass {
	p := &pass{
		c: c, clustered: c.img.Clustered(), brokers: map[cluster.BrokerID]*image.Broker{}, layers: c.layers(nil, false),
		defaults: c.defaults(), load: c.newLoad(), won: map[cluster.BrokerID]int{},
		pack: packer{limits: c.limits}, changed: map[cluster.TopicPartition]*image.Partition{},
	}
	for _, b := range c.img.Brokers() {
		p.brokers[b.ID] = b
	}
	return p
}

func (p *pass) settings(t *image.Topic) config.Election {
	layers := p.layers
	layers.Topic = t.Configs
	return config.EffectiveElection(layers)
}

// draft returns a working copy of a partition, including the changes already in this set.
func (p *pass) draft(t *image.Topic, number int32) *draft {
	old := p.changed[cluster.TopicPartition{Topic: t.ID, Partition: number}]
	if old == nil {
		old = t.Partitions[number]
	}
	return &draft{Partition: *old, old: old, topic: t, number: number, settings: p.settings(t), pass: p}
}

// named returns the draft of a partition that a client has named.
func (p *pass) named(topic string, number int32) (*draft, error) {
	t, ok := p.c.img.Topic(topic)
	if !ok {
		return nil, request.Refuse(request.ErrUnknownTopic, "The topic '%s' does not exist.", topic)
	}
	if number < 0 || int(number) >= len(t.Partitions) {
		return nil, request.Refuse(request.ErrUnknownTopic, "The topic '%s' has no partition %d.", topic, number)
	}
	return p.draft(t, number), nil
}

// add applies the election rules to a draft, and adds the resulting change to the set.
func (p *pass) add(d *draft) {
	d.settle()
	change, ok := d.change()
	if !ok {
		return
	}
	p.pack.add(d.topic.ID, change)
	p.changed[cluster.TopicPartition{Topic: d.topic.ID, Partition: d.number}] = &d.Partition
	p.noteRate(d)
	if d.uncleanly {
		p.c.log.Warn("unclean leader election: records that the new leader lacks are lost",
			"topic", d.topic.Name, "partition", d.number, "leader", d.Leader)
	}
}

// propose proposes the collected changes. The set must not be used afterwards.
func (p *pass) propose() error { return p.c.propose(append(p.pack.records(), p.spentRates()...)) }

// reconcile proposes every change that partitions need because of the state of
// brokers, as far as one call may go. The work follows from the image alone, so a
// new controller goes on where the last one stopped.
func (c *Controller) reconcile() {
	if !c.dirty {
		return
	}
	pass, more, stranded := c.newPass(), false, 0
	for t := range c.img.Topics() {
		if more = pass.pack.full(); more {
			break
		}
		settings := pass.settings(t)
		for n, p := range t.Partitions {
			if t.Hold != cluster.HoldOffline && !pass.shouldGrow(t, p) && pass.quiet(p, settings) {
				continue
			}
			d := pass.draft(t, int32(n))
			d.grow()
			pass.add(d)
			if pass.clustered && len(d.ISR)+len(d.ELR) == 0 && d.replaced(d.lastLeader()) {
				stranded++
			}
		}
	}
	if stranded > c.stranded {
		c.log.Warn("partitions are offline because their last leader's disk is gone", "partitions", stranded,
			"remedy", "bring that disk back, or run strandline cluster status to compare the surviving replicas and elect one")
	}
	c.stranded = stranded
	c.dirty = pass.propose() != nil || more
}

// settled finishes the reconciliation. A request calls it before it overwrites facts
// that partitions may not reflect yet, such as an unclean stop or a replaced disk.
func (c *Controller) settled() error {
	for c.dirty && c.img.Clustered() {
		before := c.sequence
		if c.reconcile(); c.dirty && c.sequence == before {
			return request.Refuse(request.ErrNotController, "node %d cannot bring the partitions up to date; see its log", c.cfg.Node)
		}
	}
	return nil
}

// quiet is a cheap check that reconciliation can skip a partition.
func (p *pass) quiet(part *image.Partition, settings config.Election) bool {
	if part.Leader == cluster.NoBroker || len(part.ISR) < len(part.Replicas) || part.Reassigning() ||
		p.clustered && part.MinISR != minISR(p.c.img, settings, len(part.Replicas)) {
		return false
	}
	return !slices.ContainsFunc(part.ISR, func(id cluster.BrokerID) bool {
		b := p.brokers[id]
		return b == nil || !b.Active() || len(b.OfflineDirs) > 0 || part.FailedOn(b)
	})
}

// packer groups partition changes into records that fit commands.
type packer struct {
	limits limits
	bytes  int
	out    []command.Record
	open   command.PartitionsChanged
	size   int
}

func (k *packer) full() bool { return k.bytes >= k.limits.reconcileBytes }

func (k *packer) add(topic cluster.TopicID, c command.PartitionChange) {
	if k.open.Topic != topic || k.size >= k.limits.changesBytes {
		k.flush()
		k.open = command.PartitionsChanged{Topic: topic}
	}
	size := 4*5 + 5*(1+len(c.ISR)+len(c.ELR)+len(c.LastKnownELR))
	if c.Layout != nil {
		size += 16 + 52*len(c.Layout.Replicas)
	}
	k.open.Changes = append(k.open.Changes, c)
	k.size += size
	k.bytes += size
}

func (k *packer) flush() {
	if len(k.open.Changes) > 0 {
		k.out = append(k.out, k.open)
	}
	k.open, k.size = command.PartitionsChanged{}, 0
}

func (k *packer) records() []command.Record {
	k.flush()
	return k.out
}
