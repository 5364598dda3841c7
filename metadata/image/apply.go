package image

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/internal/cluster"
	"strandline/internal/radix"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

// RemoteStorageEnableKey is the topic config that turns the tier on or off for a topic.
const RemoteStorageEnableKey = "remote.storage.enable"

// Position is a command's place in the Raft log. It is zero when a controller applies its own uncommitted
// command. Index and term are then not checked, and a broker that it registers has no epoch yet.
type Position struct {
	Index uint64
	Term  uint64
}

// RefusedError reports that a command cannot be applied to the image: it has the wrong controller epoch or sequence
// number, or conflicts with the current state. Every node skips the command.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return "metadata command refused: " + e.Reason }

func refuse(format string, args ...any) error {
	return &RefusedError{Reason: fmt.Sprintf(format, args...)}
}

// WithRaftIndex returns the image with only its Raft index advanced, for an entry that changes nothing.
func (i *Image) WithRaftIndex(index uint64) *Image {
	n := *i
	n.meta.Index = index
	return &n
}

// pendingTopic is a topic, or a topic's new partitions, that is not visible yet.
type pendingTopic struct {
	topic      *Topic // nil if partitions are being added to an existing topic
	total      int32
	first      int32 // the partition number of partitions[0]
	partitions []*Partition
}

// Apply returns the image after a command. It skips catalog records, which package state applies
// in the same atomic batch. A refused command changes only the image's index: see WithRaftIndex.
func (i *Image) Apply(at Position, c command.Command) (*Image, *Delta, error) {
	b := &builder{from: i, to: *i, at: at, touched: map[cluster.TopicID]*touchedTopic{}}
	b.to.pending = maps.Clone(i.pending)
	if err := b.applyCommandHeader(c); err != nil {
		return i, nil, err
	}
	for n, r := range c.Records {
		if _, ok := r.(command.ControllerStarted); ok && n > 0 {
			return i, nil, refuse("a leadership starts with the first record of a command only")
		}
		if level := command.LevelOf(r); level > 1 && level > b.to.Level() {
			return i, nil, refuse("%T needs level %d, the finalised one is %d", r, level, b.to.Level())
		}
		if err := b.applyRecord(r); err != nil {
			return i, nil, err
		}
	}
	to, d := b.finish()
	return to, d, nil
}

// builder collects the changes of one command.
type builder struct {
	from *Image
	to   Image
	at   Position
	name *radix.Editor[*Topic]
	id   *radix.Editor[*Topic]

	touched map[cluster.TopicID]*touchedTopic
	brokers bool // to.brokers has been cloned and may be modified
	configs bool // to.configs has been cloned and may be modified
	delta   Delta
}

// touchedTopic is one topic that the command changes.
type touchedTopic struct {
	old, now   *Topic // the topic before and after the command; now is nil if it was deleted
	partitions map[int32]bool
	shared     bool // now.Partitions still aliases old.Partitions; clone it before writing
	configs    bool
}

func (b *builder) applyCommandHeader(c command.Command) error {
	if c.Level > command.Level {
		return &command.UnknownRecordError{Needs: c.Level}
	}
	m := &b.to.meta
	if b.at.Index != 0 {
		if b.at.Index <= m.Index {
			return refuse("entry %d is not past %d", b.at.Index, m.Index)
		}
		m.Index = b.at.Index
	}
	if b.at.Term != 0 && uint64(c.ControllerEpoch) != b.at.Term {
		return refuse("controller epoch %d in term %d", c.ControllerEpoch, b.at.Term)
	}
	if len(c.Records) > 0 {
		if s, ok := c.Records[0].(command.ControllerStarted); ok {
			if c.Sequence != 0 || c.ControllerEpoch <= m.ControllerEpoch {
				return refuse("controller epoch %d cannot start after %d", c.ControllerEpoch, m.ControllerEpoch)
			}
			m.Controller = s.Node
			m.ControllerEpoch = c.ControllerEpoch
			m.Sequence = 0
			m.TimeMs = c.TimeMs
			b.delta.Meta = true
			return nil
		}
	}
	if c.ControllerEpoch != m.ControllerEpoch {
		return refuse("controller epoch %d, the current one is %d", c.ControllerEpoch, m.ControllerEpoch)
	}
	if c.Sequence != m.Sequence+1 {
		return refuse("sequence %d after %d", c.Sequence, m.Sequence)
	}
	m.Sequence, m.TimeMs = c.Sequence, max(m.TimeMs, c.TimeMs)
	return nil
}

func (b *builder) applyRecord(r command.Record) error {
	switch r := r.(type) {
	case command.ControllerStarted:
		b.applyControllerStarted()
	case command.ClusterCreated:
		if b.to.meta.ClusterID != "" {
			return refuse("the cluster has an id already")
		}
		b.to.meta.ClusterID, b.delta.Meta = r.ClusterID, true
	case command.FeatureSet:
		return b.applyFeatureSet(r)
	case command.NodeRegistered:
		b.to.nodes, b.delta.Meta = withNode(b.to.nodes, r.Node), true
	case command.NodeUnregistered:
		b.to.nodes, b.delta.Meta = withoutNode(b.to.nodes, r.ID), true
	case command.BrokerRegistered:
		b.applyBrokerRegistered(r)
	case command.BrokerState:
		return b.applyBrokerState(r)
	case command.BrokerUnregistered:
		return b.applyBrokerUnregistered(r)
	case command.TopicCreated:
		return b.applyTopicCreated(r)
	case command.PartitionsAdded:
		return b.applyPartitionsAdded(r)
	case command.PartitionsChanged:
		return b.applyPartitionsChanged(r)
	case command.DirsAssigned:
		return b.applyDirsAssigned(r)
	case command.TopicDeleted:
		return b.applyTopicDeleted(r.Topic)
	case command.ConfigsChanged:
		return b.applyConfigsChanged(r)
	case command.GroupConfigsChanged:
		b.applyGroupConfigsChanged(r)
	case command.AccessChanged:
		return b.applyAccessChanged(r)
	case command.TopicHeld:
		return b.applyTopicRecoveryHold(r)
	case command.RecoveryMarked:
		b.to.meta.Recovering, b.delta.Meta = r.Running, true
	case command.MovementSet:
		b.to.movement, b.delta.Meta = r.Movement, true
	case command.ProducerIDsAllocated:
		if r.Next < b.to.meta.NextProducerID {
			return refuse("next producer id %d is below %d", r.Next, b.to.meta.NextProducerID)
		}
		b.to.meta.NextProducerID = r.Next
	case command.SegmentChanged, command.DeletedTopicForgotten:
		// Package state applies these records to the catalog.
	default:
		return fmt.Errorf("record %T is not known to the image", r)
	}
	return nil
}

func (b *builder) applyFeatureSet(r command.FeatureSet) error {
	switch {
	case r.Name != VersionFeature:
	case r.Level > command.Level:
		return &command.UnknownRecordError{Needs: r.Level}
	case r.Level < b.to.Level():
		return refuse("level %d is below the finalised level %d", r.Level, b.to.Level())
	}
	f := maps.Clone(b.to.meta.Features)
	if f == nil {
		f = map[string]cluster.FeatureLevel{}
	}
	f[r.Name] = r.Level
	b.to.meta.Features, b.delta.Meta = f, true
	return nil
}

// applyControllerStarted drops the topic changes that an earlier controller left
// unfinished.
func (b *builder) applyControllerStarted() {
	for id := range b.to.pending {
		b.markPendingTopicChanged(id)
	}
	b.to.pending = nil
}

func (b *builder) markPendingTopicChanged(id cluster.TopicID) {
	if b.delta.pending == nil {
		b.delta.pending = map[cluster.TopicID]bool{}
	}
	b.delta.pending[id] = true
}

func (b *builder) setBroker(n *Broker) {
	if !b.brokers {
		b.to.brokers, b.brokers = slices.Clone(b.to.brokers), true
	}
	at, found := slices.BinarySearchFunc(b.to.brokers, n.ID, func(x *Broker, id cluster.BrokerID) int {
		return int(x.ID) - int(id)
	})
	if found {
		b.to.brokers[at] = n
		return
	}
	b.to.brokers = slices.Insert(b.to.brokers, at, n)
}

func (b *builder) applyBrokerRegistered(r command.BrokerRegistered) {
	epoch := cluster.NoBrokerEpoch
	if b.at.Index != 0 {
		epoch = cluster.BrokerEpoch(b.at.Index)
	}
	b.setBroker(&Broker{
		ID:          r.ID,
		Epoch:       epoch,
		Incarnation: r.Incarnation,
		Listeners:   r.Listeners,
		Rack:        r.Rack,
		LogDirs:     r.LogDirs,
		Features:    r.Features,
		Fenced:      true,
		Unclean:     r.Unclean,
		Defaults:    r.Defaults,
	})
}

func (b *builder) applyBrokerState(r command.BrokerState) error {
	old, ok := b.to.Broker(r.ID)
	if !ok || old.Epoch != r.Epoch {
		return refuse("broker %d is not registered with epoch %d", r.ID, r.Epoch)
	}
	n := *old
	n.Fenced = r.Fenced
	n.ShuttingDown = r.ShuttingDown
	n.OfflineDirs = r.OfflineDirs
	n.Unclean = n.Unclean && n.Fenced // by the time of unfencing, the controller has handled the unclean stop
	b.setBroker(&n)
	return nil
}

func (b *builder) applyBrokerUnregistered(r command.BrokerUnregistered) error {
	old, ok := b.to.Broker(r.ID)
	if !ok || old.Epoch != r.Epoch {
		return refuse("broker %d is not registered with epoch %d", r.ID, r.Epoch)
	}
	b.to.brokers, b.brokers = slices.DeleteFunc(slices.Clone(b.to.brokers), func(x *Broker) bool { return x == old }),
		true
	return nil
}

func (b *builder) applyTopicCreated(r command.TopicCreated) error {
	if r.Partitions <= 0 {
		return refuse("topic %q has no partitions", r.Name)
	}
	if b.topicByName(r.Name) != nil || b.topic(r.ID) != nil {
		return refuse("topic %q exists already", r.Name)
	}
	if _, ok := b.to.pending[r.ID]; ok || b.to.hasPendingTopic(r.Name) {
		return refuse("topic %q is being created already", r.Name)
	}
	t := &Topic{
		Name:            r.Name,
		ID:              r.ID,
		Configs:         r.Configs,
		TieredByDefault: r.TieredByDefault,
		Internal:        r.Internal,
		CreatedMs:       r.CreatedMs,
	}
	t.Tiered = isTiered(t)
	b.setPendingTopic(r.ID, &pendingTopic{topic: t, total: r.Partitions})
	return nil
}

func (b *builder) setPendingTopic(id cluster.TopicID, p *pendingTopic) {
	if b.to.pending == nil {
		b.to.pending = map[cluster.TopicID]*pendingTopic{}
	}
	b.to.pending[id] = p
	b.markPendingTopicChanged(id)
}

func (b *builder) applyPartitionsAdded(r command.PartitionsAdded) error {
	p, ok := b.to.pending[r.Topic]
	if !ok {
		t := b.topic(r.Topic)
		if t == nil {
			return refuse("topic %s does not exist", r.Topic)
		}
		if int(r.Total) <= len(t.Partitions) {
			return refuse("topic %s has %d partitions already", r.Topic, len(t.Partitions))
		}
		p = &pendingTopic{total: r.Total, first: int32(len(t.Partitions))}
	}
	next := int(p.first) + len(p.partitions)
	if r.Total != p.total || int(r.First) != next || next+len(r.Partitions) > int(p.total) {
		return refuse("partitions %d..%d of %d do not follow %d of %d of topic %s",
			r.First, int(r.First)+len(r.Partitions), r.Total, next, p.total, r.Topic)
	}
	n := *p
	n.partitions = slices.Clip(n.partitions)
	for _, np := range r.Partitions {
		n.partitions = append(n.partitions, &Partition{
			Leader:   np.Leader,
			Replicas: np.Replicas,
			ISR:      np.ISR,
			Dirs:     np.Dirs,
			MinISR:   np.MinISR,
		})
	}
	b.setPendingTopic(r.Topic, &n)
	if int(n.first)+len(n.partitions) == int(n.total) {
		b.publishPendingTopic(r.Topic, &n)
	}
	return nil
}

// publishPendingTopic makes a pending topic, or pending partitions, visible.
func (b *builder) publishPendingTopic(id cluster.TopicID, p *pendingTopic) {
	delete(b.to.pending, id)
	b.to.parts += len(p.partitions)
	var t *touchedTopic
	if p.topic != nil {
		n := *p.topic
		t = &touchedTopic{now: &n, partitions: map[int32]bool{}}
		if was, ok := b.touched[id]; ok {
			t.old = was.old
		}
		b.touched[id] = t
	} else {
		t = b.mutableTopic(id)
		b.clonePartitions(t)
	}
	for n, np := range p.partitions {
		t.now.Partitions = append(t.now.Partitions, np)
		t.partitions[p.first+int32(n)] = true
	}
	b.insert(t.now)
}

func (b *builder) applyPartitionsChanged(r command.PartitionsChanged) error {
	if b.topic(r.Topic) == nil {
		return refuse("topic %s does not exist", r.Topic)
	}
	t := b.mutableTopic(r.Topic)
	b.clonePartitions(t)
	before, existed := b.from.TopicByID(r.Topic)
	bucket := t.now.Bucket() || (existed && before.Bucket())
	for _, c := range r.Changes {
		if c.Partition < 0 || int(c.Partition) >= len(t.now.Partitions) {
			return refuse("partition %d of topic %s does not exist", c.Partition, r.Topic)
		}
		old := t.now.Partitions[c.Partition]
		if c.PartitionEpoch != old.PartitionEpoch+1 {
			return refuse("partition epoch %d of %s-%d after %d",
				c.PartitionEpoch, t.now.Name, c.Partition, old.PartitionEpoch)
		}
		if c.LeaderEpoch < old.LeaderEpoch || (c.LeaderEpoch == old.LeaderEpoch && c.Leader != old.Leader) {
			return refuse("leader %d of %s-%d at leader epoch %d after %d",
				c.Leader, t.now.Name, c.Partition, c.LeaderEpoch, old.LeaderEpoch)
		}
		n := *old
		removesReplica := c.Layout != nil && slices.ContainsFunc(old.Replicas, func(id cluster.BrokerID) bool {
			return !slices.Contains(c.Layout.Replicas, id)
		})
		if (bucket || removesReplica) && c.Leader == old.Leader && c.LeaderEpoch == old.LeaderEpoch+1 {
			n.SameLeaderEpochs++
		} else if c.LeaderEpoch != old.LeaderEpoch {
			n.SameLeaderEpochs = 0
		}
		n.Leader = c.Leader
		n.LeaderEpoch = c.LeaderEpoch
		n.PartitionEpoch = c.PartitionEpoch
		n.ISR = c.ISR
		n.ELR = c.ELR
		n.LastKnownELR = c.LastKnownELR
		if l := c.Layout; l != nil {
			n.Replicas = l.Replicas
			n.Dirs = l.Dirs
			n.Adding = l.Adding
			n.Removing = l.Removing
			n.OutOfSync, n.MinISR = l.OutOfSync, l.MinISR
		}
		t.now.Partitions[c.Partition] = &n
		t.partitions[c.Partition] = true
	}
	return nil
}

// applyDirsAssigned records directory assignments. It skips replicas that no longer
// exist.
func (b *builder) applyDirsAssigned(r command.DirsAssigned) error {
	for _, a := range r.Assignments {
		topic := b.topic(a.Partition.Topic)
		if n := int(a.Partition.Partition); topic == nil || n < 0 || n >= len(topic.Partitions) {
			continue
		}
		at := slices.Index(topic.Partitions[a.Partition.Partition].Replicas, r.Broker)
		if at < 0 {
			continue
		}
		t := b.mutableTopic(a.Partition.Topic)
		b.clonePartitions(t)
		n := *t.now.Partitions[a.Partition.Partition]
		dirs := make([]cluster.DirectoryID, len(n.Replicas))
		copy(dirs, n.Dirs)
		n.OutOfSync = b.withReplicaMoved(n.OutOfSync, command.Copy{Broker: r.Broker, Dir: dirs[at]}, a.Dir)
		dirs[at] = a.Dir
		n.Dirs = dirs
		t.now.Partitions[a.Partition.Partition] = &n
		t.partitions[a.Partition.Partition] = true
	}
	return nil
}

// withReplicaMoved returns copies with the entry from changed to log directory to. If the old directory is missing or
// has failed, the replica was recreated rather than moved, so copies is returned unchanged.
func (b *builder) withReplicaMoved(copies []command.Copy, from command.Copy, to cluster.DirectoryID) []command.Copy {
	at := slices.Index(copies, from)
	broker, ok := b.to.Broker(from.Broker)
	if at < 0 || !ok || (!from.Dir.IsZero() && !broker.Online(from.Dir)) {
		return copies
	}
	copies = slices.Clone(copies)
	copies[at].Dir = to
	return copies
}

func (b *builder) applyTopicDeleted(id cluster.TopicID) error {
	if p, ok := b.to.pending[id]; ok {
		delete(b.to.pending, id)
		b.markPendingTopicChanged(id)
		if p.topic != nil {
			return nil
		}
	}
	if b.topic(id) == nil {
		return refuse("topic %s does not exist", id)
	}
	t := b.mutableTopic(id)
	b.beginTopicTreeTxns()
	b.name.Delete([]byte(t.now.Name))
	b.id.Delete(id[:])
	b.to.parts -= len(t.now.Partitions)
	t.now = nil
	return nil
}

func (b *builder) applyConfigsChanged(r command.ConfigsChanged) error {
	if r.Kind == request.BrokerResource {
		if !b.configs {
			b.to.configs, b.configs = maps.Clone(b.to.configs), true
			if b.to.configs == nil {
				b.to.configs = map[cluster.BrokerID]map[string]string{}
			}
		}
		if m := withConfigChanges(b.to.configs[r.Broker], r.Changes); m != nil {
			b.to.configs[r.Broker] = m
		} else {
			delete(b.to.configs, r.Broker)
		}
		if !slices.Contains(b.delta.Configs, r.Broker) {
			b.delta.Configs = append(b.delta.Configs, r.Broker)
		}
		return nil
	}
	if b.topic(r.Topic) == nil {
		return refuse("topic %s does not exist", r.Topic)
	}
	t := b.mutableTopic(r.Topic)
	t.now.Configs, t.configs = withConfigChanges(t.now.Configs, r.Changes), true
	t.now.Tiered = isTiered(t.now)
	return nil
}

func (b *builder) applyGroupConfigsChanged(r command.GroupConfigsChanged) {
	key := []byte(r.Group)
	old, _ := b.to.groups.Get(key)
	groups := b.to.groups.Edit()
	if m := withConfigChanges(old, r.Changes); m != nil {
		groups.Insert(key, m)
	} else {
		groups.Delete(key)
	}
	b.to.groups = groups.Commit()
	if !slices.Contains(b.delta.Groups, r.Group) {
		b.delta.Groups = append(b.delta.Groups, r.Group)
	}
}

func withConfigChanges(m map[string]string, changes []command.ConfigChange) map[string]string {
	n := maps.Clone(m)
	for _, c := range changes {
		switch {
		case c.Delete:
			delete(n, c.Key)
		case n == nil:
			n = map[string]string{c.Key: c.Value}
		default:
			n[c.Key] = c.Value
		}
	}
	if len(n) == 0 {
		return nil
	}
	return n
}

func isTiered(t *Topic) bool {
	if v, ok := t.Configs[RemoteStorageEnableKey]; ok {
		return strings.EqualFold(strings.TrimSpace(v), "true")
	}
	return t.TieredByDefault
}
