package serve

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"strandline/broker/cleaner"
	"strandline/broker/partition"
	"strandline/broker/replicas"
	"strandline/cmd/report"
	"strandline/cmd/units"
	"strandline/metadata/catalog"
	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/archive"
)

// localTier is this broker's view of the tier, with a row for each of its replicas.
func (n *Node) localTier(topic cluster.TopicID) report.Tier {
	status := report.Tier{Partitions: []report.TierPartition{}, Deleting: []string{}, Usage: n.storeUsage()}
	store := n.storeStatus()
	status.Store = report.Store{OK: store.OK, URL: n.cfg.Broker.Store.URL, LastError: store.LastError}
	status.Store.Checksum, status.Store.Warnings = store.Checksum, append(store.Warnings, n.sweeper.Warnings()...)
	if err := n.ownership.RenewalFailure(); err != nil { // not in store.OK, because uploads go on
		status.Store.OK, status.Store.LastError = false, err.Error()
		if !store.OK && !strings.Contains(err.Error(), store.LastError) {
			status.Store.LastError = join(store.LastError, err.Error())
		}
	}
	cache := n.cache.Stats()
	status.Cache = report.Cache{Bytes: cache.Bytes, LimitBytes: cache.LimitBytes}
	sweeping := n.sweeper.Status().LastErrors
	uploads := map[cluster.TopicPartition]archive.PartitionStatus{}
	for _, u := range n.archiver.Status() {
		uploads[u.Partition] = u
	}
	now := n.cfg.Now()
	bad := n.badObjects()
	for p := range n.replicas.All() {
		s := p.Status()
		if !s.Tiered || !topic.IsZero() && topic != s.Partition.Topic {
			continue
		}
		summary, _ := n.meta.Catalog().Summary(s.Partition)
		t := report.TierPartition{
			Topic: s.Topic, Partition: s.Partition.Partition, LogStartOffset: s.LogStartOffset, LocalStartOffset: s.LocalLogStartOffset,
			RemoteEndOffset: s.RemoteEndOffset, LogEndOffset: s.LogEndOffset, LocalBytes: s.LocalBytes, ReportedBy: cluster.BrokerID(n.cfg.Broker.NodeID),
			RemoteBytes: summary.LiveBytes, RemoteSegments: summary.LiveCount, PendingSegments: s.PendingSegments, PendingBytes: s.PendingBytes,
			OpenTransaction: openTransaction(&s, now), TierCompaction: n.tierCompaction(s.Partition, p.Settings()),
		}
		if u, ok := uploads[s.Partition]; ok {
			t.LastError = u.LastError
			if !u.OldestPending.IsZero() && u.PendingSegments > 0 {
				t.OldestPendingSeconds = max(0, now.Sub(u.OldestPending).Seconds())
			}
		}
		if o, err := n.replicas.Outlook(s.Partition); err == nil {
			o.Status.PendingSegments, o.Status.HeldSegments = s.PendingSegments, s.HeldSegments // the counts that this row shows
			_, waiting := n.tierLimits.copy.State()
			t.Upload = predictUpload(o, t.LastError != "" || !store.OK, waiting > 0, now)
		}
		t.LastError = join(join(t.LastError, sweeping[s.Partition]), bad[s.Partition])
		status.Partitions = append(status.Partitions, t)
	}
	slices.SortFunc(status.Partitions, func(a, b report.TierPartition) int {
		if c := strings.Compare(a.Topic, b.Topic); c != 0 {
			return c
		}
		return int(a.Partition - b.Partition)
	})
	for _, d := range n.meta.Catalog().DeletedTopics() {
		status.Deleting = append(status.Deleting, d.Topic.String())
		deletion := cluster.TopicPartition{Topic: d.Topic, Partition: -1}
		if why := sweeping[deletion]; why != "" {
			status.DeletionErrors = append(status.DeletionErrors, d.Name+": "+why)
		}
	}
	return status
}

// badObjects says, for each partition that has any, which remote object cannot be
// read and how many more.
func (n *Node) badObjects() map[cluster.TopicPartition]string {
	counts, texts := map[cluster.TopicPartition]int{}, map[cluster.TopicPartition]string{}
	for _, o := range n.remote.BadObjects() {
		if counts[o.Partition]++; counts[o.Partition] == 1 {
			texts[o.Partition] = o.Err.Error() + "; " + o.Remedy()
		}
	}
	for tp, count := range counts {
		if count > 1 {
			texts[tp] += fmt.Sprintf(" (and %d more objects)", count-1)
		}
	}
	return texts
}

// join combines two messages. Either may be empty.
func join(a, b string) string {
	if a == "" || b == "" || a == b {
		return a + strings.TrimPrefix(b, a)
	}
	return a + "; " + b
}

// segmentsPage lists the catalog, of which every node has a whole copy.
func (n *Node) segmentsPage(_ context.Context, q pageQuery) (any, error) {
	if n.store == nil { // the keys depend on the store's location
		return nil, errors.New("this node runs no broker; ask a broker for the tier's segments")
	}
	segments := []report.TierSegment{}
	for t := range q.img.Topics() {
		if !q.wants(t) {
			continue
		}
		for p := range t.Partitions {
			tp := cluster.TopicPartition{Topic: t.ID, Partition: int32(p)}
			for s, err := range n.Catalog().Segments(tp, 0) {
				if err != nil {
					return nil, err
				}
				segments = append(segments, describeSegment(t.Name, tp, s))
			}
		}
	}
	return segments, nil
}

func describeSegment(topic string, tp cluster.TopicPartition, s catalog.Segment) report.TierSegment {
	return report.TierSegment{
		Topic: topic, Partition: tp.Partition, BaseOffset: s.Base, LastOffset: s.End - 1,
		Bytes: s.Object.ObjectBytes, Key: s.Key, State: strings.ToLower(s.State.String()),
	}
}

// localPartitions describes this broker's replicas of a topic.
func (n *Node) localPartitions(topic cluster.TopicID) map[int32]report.PartitionState {
	t, ok := n.meta.Image().TopicByID(topic)
	if !ok {
		return nil
	}
	states := map[int32]report.PartitionState{}
	for i, p := range t.Partitions {
		if slices.Contains(p.Replicas, cluster.BrokerID(n.cfg.Broker.NodeID)) {
			states[int32(i)] = n.describePartition(t, int32(i))
		}
	}
	return states
}

func (n *Node) layers(t *image.Topic) config.Layers {
	img := n.meta.Image()
	return config.Layers{
		Topic: t.Configs, Broker: img.BrokerConfig(cluster.BrokerID(n.cfg.Broker.NodeID)), Cluster: img.BrokerConfig(cluster.NoBroker),
		Static: img.WithDefaults(n.cfg.Broker.Static), TieredByDefault: t.Tiered, MinISRByDefault: t.Partitions[0].MinISR,
	}
}

func (n *Node) topicConfig(t *image.Topic) config.Topic { return config.EffectiveTopic(n.layers(t)) }

// retention lists the settings that limit a topic's size, with their sources. It
// omits those that have no effect on a compacted topic.
func (n *Node) retention(t *image.Topic) []report.ConfigSource {
	var list []report.ConfigSource
	settings := n.topicConfig(t)
	compacted, deletes := settings.CleanupPolicy.Compact(), settings.CleanupPolicy.Delete()
	for _, v := range config.DescribeTopic(n.layers(t)) {
		shown := false
		switch v.Name {
		case "segment.bytes", "segment.ms", "cleanup.policy":
			shown = true
		case "min.insync.replicas":
			shown = n.meta.Image().Clustered()
		case "retention.ms", "retention.bytes":
			shown = deletes || !compacted
		case "local.retention.ms", "local.retention.bytes":
			shown = settings.Tiered || !compacted
		case "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms", "delete.retention.ms":
			shown = compacted
		}
		if shown {
			list = append(list, report.ConfigSource{Key: v.Name, Value: v.Value, Source: sourceName(v.Source)})
		}
	}
	return list
}

func sourceName(s config.Source) string {
	switch s {
	case config.SourceTopic:
		return "topic"
	case config.SourceDynamicBroker:
		return "this broker, dynamic"
	case config.SourceDynamicAll:
		return "all brokers, dynamic"
	case config.SourceStatic:
		return "server configuration"
	default:
		return "default"
	}
}

func (n *Node) describePartition(t *image.Topic, index int32) report.PartitionState {
	tp := cluster.TopicPartition{Topic: t.ID, Partition: index}
	p := report.PartitionState{Partition: index, Leader: t.Partitions[index].Leader, LeaderEpoch: t.Partitions[index].LeaderEpoch}
	o, err := n.replicas.Outlook(tp)
	if err != nil {
		p.Offline = err.Error()
		return p
	}
	s := o.Status
	summary, _ := n.meta.Catalog().Summary(tp)
	p.LogStartOffset, p.LocalStartOffset, p.RemoteEndOffset = s.LogStartOffset, s.LocalLogStartOffset, s.RemoteEndOffset
	p.HighWatermark, p.LogEndOffset, p.LocalBytes, p.RemoteBytes = s.HighWatermark, s.LogEndOffset, s.LocalBytes, summary.LiveBytes
	p.Seals, p.NextRetention = seals(o, n.cfg.Now()), nextRetention(o)
	p.OpenTransaction = openTransaction(&s, n.cfg.Now())
	if p.TierCompaction = n.tierCompaction(tp, o.Settings); p.TierCompaction != nil {
		p.Compaction = p.TierCompaction.Detail
	} else if c := o.Compaction; c != nil {
		p.Compaction = compaction(c, o.Settings)
		if c.Seen {
			p.DirtyRatio = &c.Dirt.Ratio
		}
	}
	return p
}

// compaction describes the state of a partition's compaction and its next step.
func compaction(c *replicas.CompactionOutlook, settings config.Topic) string {
	bytes := c.Dirt.DirtyBytes + c.Dirt.CleanBytes
	switch {
	case c.Failed != nil:
		return "stopped until the topic's configuration changes or the broker starts again: " + c.Failed.Error()
	case c.Running:
		return "under way"
	case c.Threads == 0:
		return "off: log.cleaner.enable or log.cleaner.threads says so"
	case !c.Seen:
		return "not looked at yet"
	case bytes == 0:
		return "no segment is sealed yet"
	}
	what := fmt.Sprintf("%.0f%% of %s in sealed segments is dirty", 100*c.Dirt.Ratio, units.Bytes(bytes))
	if c.Dirt.Due != "" {
		return what + "; due: " + string(c.Dirt.Due)
	}
	return what + fmt.Sprintf("; due above %.0f%% (min.cleanable.dirty.ratio)", 100*settings.MinCleanableDirtyRatio)
}

func nextRetention(o replicas.Outlook) string {
	if len(o.Plan.Removals) == 0 {
		return "removes nothing"
	}
	reasons := map[cleaner.Reason]int{}
	bytes := int64(0)
	for _, r := range o.Plan.Removals {
		reasons[r.Reason]++
		bytes += r.Segment.Bytes
	}
	var why []string
	for r, c := range reasons {
		why = append(why, fmt.Sprintf("%d %s", c, r))
	}
	slices.Sort(why)
	return fmt.Sprintf("removes %d local segments with %s: %s", len(o.Plan.Removals), units.Bytes(bytes), strings.Join(why, ", "))
}

// PartitionStatus describes a replica of this node, by topic name.
func (n *Node) PartitionStatus(topic string, index int32) (partition.Status, error) {
	t, ok := n.meta.Image().Topic(topic)
	if !ok {
		return partition.Status{}, fmt.Errorf("no topic %q", topic)
	}
	p, err := n.replicas.Get(cluster.TopicPartition{Topic: t.ID, Partition: index})
	if err != nil {
		return partition.Status{}, err
	}
	return p.Status(), nil
}
