package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// changeSet collects the partition changes of one request or one reconciliation.
type changeSet struct {
	c            *Controller
	clustered    bool
	brokers      map[cluster.BrokerID]*image.Broker
	layers       config.Layers
	defaults     config.TopicDefaults
	load         *replicaLoad
	electionsWon map[cluster.BrokerID]int

	longerLogsElected, comparisonsCutShort int // see logComparisonOutcomes
	leadersMoved, leadersLost              int // see logLeaderChanges
	leadersBalanced                        int // those of leadersMoved that auto.leader.rebalance.enable has moved
	insisted                               insistedHandovers

	pack    recordPacker
	changed map[cluster.TopicPartition]*image.Partition // new partition states that are not in the image yet
	// topics with a reassignment rate, in which a reassignment has ended
	throttledTopics []*image.Topic
	cuts            map[cluster.TopicPartition]cluster.Cuts // of the partitions that get a new cut
}

func (c *Controller) newChangeSet() *changeSet {
	p := &changeSet{
		c:            c,
		clustered:    c.img.Clustered(),
		brokers:      map[cluster.BrokerID]*image.Broker{},
		layers:       c.configLayers(nil, false),
		defaults:     c.topicDefaults(),
		load:         c.newReplicaLoad(),
		electionsWon: map[cluster.BrokerID]int{},
		pack:         recordPacker{limits: c.limits},
		changed:      map[cluster.TopicPartition]*image.Partition{},
	}
	for _, b := range c.img.Brokers() {
		p.brokers[b.ID] = b
	}
	return p
}

func (c *changeSet) electionSettings(t *image.Topic) config.Election {
	layers := c.layers
	layers.Topic = t.Configs
	return config.EffectiveElection(layers)
}

// newDraft returns a working copy of a partition, including the changes already in this set.
func (c *changeSet) newDraft(t *image.Topic, partitionIndex int32) *partitionDraft {
	tp := cluster.TopicPartition{Topic: t.ID, Partition: partitionIndex}
	old := c.changed[tp]
	if old == nil {
		old = t.Partitions[partitionIndex]
	}
	d := &partitionDraft{
		Partition: *old,
		old:       old,
		topic:     t,
		number:    partitionIndex,
		settings:  c.electionSettings(t),
		set:       c,
	}
	if h := c.c.handovers.byPartition[tp]; h != nil {
		d.handover.wishes = h.wishes
	}
	return d
}

// draftByName is like newDraft, but looks the topic up by name and returns an error if the partition does not exist.
func (c *changeSet) draftByName(topic string, partitionIndex int32) (*partitionDraft, error) {
	t, ok := c.c.img.Topic(topic)
	if !ok {
		return nil, request.Refuse(request.ErrUnknownTopic, "The topic '%s' does not exist.", topic)
	}
	if partitionIndex < 0 || int(partitionIndex) >= len(t.Partitions) {
		return nil, request.Refuse(request.ErrUnknownTopic, "The topic '%s' has no partition %d.", topic, partitionIndex)
	}
	return c.newDraft(t, partitionIndex), nil
}

// add chooses the leader and ISR of the edited partition d, and adds the resulting change, if any, to the set.
func (c *changeSet) add(d *partitionDraft) {
	d.applyElectionRules()
	if !d.comparing {
		delete(c.c.comparisons.byPartition, d.partition())
	}
	c.c.handovers.record(d, c.c.now)
	c.insisted.add(d)
	change, ok := d.toChange()
	if !ok {
		return
	}
	c.pack.add(d.topic.ID, change)
	c.changed[d.partition()] = &d.Partition
	switch d.Leader {
	case d.old.Leader:
	case cluster.NoBroker:
		c.leadersLost++
	default:
		c.leadersMoved++
	}
	c.trackCut(d)
	c.trackFinishedThrottledReassignment(d)
	if d.uncleanly {
		c.c.log.Warn("unclean leader election: records that the new leader lacks are lost",
			"topic", d.topic.Name, "partition", d.number, "leader", d.Leader)
		if count := c.c.cfg.OnUncleanElection; count != nil {
			count()
		}
	}
}

// records returns the collected changes. They may need several commands, so the cuts come first: no broker may see an
// election without its cut.
func (c *changeSet) records() []command.Record {
	return append(image.CutsRecords(c.cuts), c.pack.records()...)
}

// propose proposes the collected changes. The set must not be used afterwards.
func (c *changeSet) propose() error {
	c.logComparisonOutcomes()
	c.logLeaderChanges()
	return c.c.propose(append(c.records(), c.throttleRemovalRecords()...))
}

// logLeaderChanges counts the set's partitions that get another leader, and those that are left without one.
func (c *changeSet) logLeaderChanges() {
	if c.clustered && c.leadersMoved+c.leadersLost > 0 {
		c.c.log.Info("partitions change their leaders",
			"moved", c.leadersMoved, "without_leader", c.leadersLost, event.Key, event.Leaders)
	}
	if c.leadersBalanced > 0 {
		c.c.log.Info("leaders moved back to their preferred replicas", "partitions", c.leadersBalanced)
	}
	c.logInsistedHandovers()
}

// reconcilePartitions proposes the partition changes, such as elections, that the brokers' current states require, up
// to a size limit per call. It depends only on the metadata image, so a new controller resumes where the previous one
// stopped.
func (c *Controller) reconcilePartitions() {
	if !c.dirty {
		return
	}
	set := c.newChangeSet()
	more := false
	stranded := 0
	for t := range c.img.Topics() {
		if more = set.pack.full(); more {
			break
		}
		settings := set.electionSettings(t)
		for n, p := range t.Partitions {
			if t.Hold != cluster.HoldOffline && !set.needsMoreReplicas(t, p) && set.needsNoChange(p, settings) {
				continue
			}
			d := set.newDraft(t, int32(n))
			d.growReplication()
			set.add(d)
			if set.clustered && len(d.ISR)+len(d.ELR) == 0 && d.diskReplaced(d.lastLeader()) {
				stranded++
			}
		}
	}
	if stranded > c.stranded {
		const remedy = "bring that disk back, or run strandline cluster status to compare the surviving replicas and elect one"
		c.log.Warn("partitions are offline because their last leader's disk is gone",
			"partitions", stranded, "remedy", remedy)
	}
	c.stranded = stranded
	c.dirty = set.propose() != nil || more
	c.askForLogs()
}

// reconcileAllPartitions proposes all outstanding partition changes. Call it before overwriting broker state
// that the partitions may not reflect yet, such as an unclean shutdown or a replaced disk.
func (c *Controller) reconcileAllPartitions() error {
	for c.dirty && c.img.Clustered() {
		before := c.sequence
		c.reconcilePartitions()
		if c.dirty && c.sequence == before {
			return request.Refuse(request.ErrNotController,
				"node %d cannot bring the partitions up to date; see its log", c.cfg.Node)
		}
	}
	return nil
}

// needsNoChange is a cheap check that reconciliation can skip a partition.
func (c *changeSet) needsNoChange(part *image.Partition, settings config.Election) bool {
	// A short ISR is settled if it needs no ELR and the other replicas are on record. Only its leader can expand it.
	settled := len(part.ISR) == len(part.Replicas) || (len(part.ISR)+len(part.OutOfSync) == len(part.Replicas) &&
		len(part.ISR) >= int(part.MinISR) && len(part.ELR) == 0)
	if part.Leader == cluster.NoBroker || !settled || part.Reassigning() ||
		(c.clustered && part.MinISR != minISR(c.c.img, settings, len(part.Replicas))) {
		return false
	}
	return !slices.ContainsFunc(part.ISR, func(id cluster.BrokerID) bool {
		b := c.brokers[id]
		return b == nil || !b.Active() || len(b.OfflineDirs) > 0 || part.FailedOn(b)
	})
}

// recordPacker groups partition changes into records that are each small enough for one Raft command.
type recordPacker struct {
	limits recordSizeLimits
	bytes  int
	out    []command.Record
	open   command.PartitionsChanged
	size   int
}

func (r *recordPacker) full() bool { return r.bytes >= r.limits.reconcileBytes }

func (r *recordPacker) add(topic cluster.TopicID, c command.PartitionChange) {
	if r.open.Topic != topic || r.size >= r.limits.changesBytes {
		r.flush()
		r.open = command.PartitionsChanged{Topic: topic}
	}
	size := 4*5 + 5*(1+len(c.ISR)+len(c.ELR)+len(c.LastKnownELR))
	if c.Layout != nil {
		size += 16 + 52*len(c.Layout.Replicas)
	}
	r.open.Changes = append(r.open.Changes, c)
	r.size += size
	r.bytes += size
}

func (r *recordPacker) flush() {
	if len(r.open.Changes) > 0 {
		r.out = append(r.out, r.open)
	}
	r.open, r.size = command.PartitionsChanged{}, 0
}

func (r *recordPacker) records() []command.Record {
	r.flush()
	return r.out
}
