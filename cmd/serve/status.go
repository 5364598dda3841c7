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
	"strandline/tiering/billing"
)

// Responses of the admin listener. Scripts rely on the field names.
type (
	tierStatus struct {
		Store      storeStatus     `json:"store"`
		Cache      cacheStatus     `json:"cache"`
		Partitions []tierPartition `json:"partitions"`
		Deleting   []string        `json:"deleting"` // ids of deleted topics that still have objects
		// DeletionErrors say, with the topic's name, what keeps them.
		DeletionErrors []string `json:"deletionErrors,omitempty"`
		// In a cluster, Store and Cache sum up Brokers.
		Brokers    []brokerTier        `json:"brokers,omitempty"`
		Unanswered []report.Unanswered `json:"unanswered,omitempty"`
		// Brokers send each other Usage, and the page has Cost. Both need a bucket.
		Usage *storeUsage       `json:"usage,omitempty"`
		Cost  *billing.Estimate `json:"cost,omitempty"`
	}
	brokerTier struct {
		Broker cluster.BrokerID `json:"broker"`
		Store  storeStatus      `json:"store"`
		Cache  cacheStatus      `json:"cache"`
	}
	storeStatus struct {
		OK        bool     `json:"ok"`
		URL       string   `json:"url"`
		LastError string   `json:"lastError"`
		Checksum  string   `json:"checksum,omitempty"`
		Warnings  []string `json:"warnings,omitempty"`
	}
	cacheStatus struct {
		Bytes      int64 `json:"bytes"`
		LimitBytes int64 `json:"limitBytes"`
	}
	tierPartition struct {
		Topic                string         `json:"topic"`
		Partition            int32          `json:"partition"`
		LogStartOffset       cluster.Offset `json:"logStartOffset"`
		LocalStartOffset     cluster.Offset `json:"localStartOffset"`
		RemoteEndOffset      cluster.Offset `json:"remoteEndOffset"`
		LogEndOffset         cluster.Offset `json:"logEndOffset"`
		LocalBytes           int64          `json:"localBytes"`
		RemoteBytes          int64          `json:"remoteBytes"`
		RemoteSegments       int64          `json:"remoteSegments"`
		PendingSegments      int            `json:"pendingSegments"`
		PendingBytes         int64          `json:"pendingBytes"`
		OldestPendingSeconds float64        `json:"oldestPendingSeconds"`
		LastError            string         `json:"lastError"`
		nextUpload

		ReportedBy cluster.BrokerID `json:"reportedBy"` // the leader, if it answers

		OpenTransaction *report.OpenTransaction `json:"openTransaction,omitempty"`
		TierCompaction  *report.TierCompaction  `json:"tierCompaction,omitempty"`
	}
	tierSegment struct {
		Topic      string         `json:"topic"`
		Partition  int32          `json:"partition"`
		BaseOffset cluster.Offset `json:"baseOffset"`
		LastOffset cluster.Offset `json:"lastOffset"`
		Bytes      int64          `json:"bytes"`
		Key        string         `json:"key"`
		State      string         `json:"state"`
	}
	topicStatus struct {
		Topic      string              `json:"topic"`
		ID         string              `json:"id"`
		Tiered     bool                `json:"tiered"`
		Retention  []configSource      `json:"retention"`
		Partitions []partitionState    `json:"partitions"`
		Unanswered []report.Unanswered `json:"unanswered,omitempty"`
	}
	configSource struct {
		Key    string `json:"key"`
		Value  string `json:"value"`
		Source string `json:"source"`
	}
	partitionState struct {
		Partition        int32               `json:"partition"`
		Leader           cluster.BrokerID    `json:"leader"`
		LeaderEpoch      cluster.LeaderEpoch `json:"leaderEpoch"`
		LogStartOffset   cluster.Offset      `json:"logStartOffset"`
		LocalStartOffset cluster.Offset      `json:"localStartOffset"`
		RemoteEndOffset  cluster.Offset      `json:"remoteEndOffset"`
		HighWatermark    cluster.Offset      `json:"highWatermark"`
		LogEndOffset     cluster.Offset      `json:"logEndOffset"`
		LocalBytes       int64               `json:"localBytes"`
		RemoteBytes      int64               `json:"remoteBytes"`
		Seals            string              `json:"activeSegmentSeals"`
		NextRetention    string              `json:"nextRetention"`
		Compaction       string              `json:"compaction,omitempty"`
		DirtyRatio       *float64            `json:"dirtyRatio,omitempty"`
		Offline          string              `json:"offline,omitempty"`
		Replicas         []cluster.BrokerID  `json:"replicas"`
		ISR              []cluster.BrokerID  `json:"isr"`
		Copies           []replicaState      `json:"copies"` // of the brokers that answered

		OpenTransaction *report.OpenTransaction `json:"openTransaction,omitempty"`
		TierCompaction  *report.TierCompaction  `json:"tierCompaction,omitempty"`
	}
	replicaState struct {
		Broker           cluster.BrokerID `json:"broker"`
		LocalStartOffset cluster.Offset   `json:"localStartOffset"`
		LogEndOffset     cluster.Offset   `json:"logEndOffset"`
		LocalBytes       int64            `json:"localBytes"`
		Offline          string           `json:"offline,omitempty"`
	}
)

// localTier is this broker's view of the tier, with a row for each of its replicas.
func (n *Node) localTier(topic cluster.TopicID) tierStatus {
	status := tierStatus{Partitions: []tierPartition{}, Deleting: []string{}, Usage: n.storeUsage()}
	store := n.storeStatus()
	status.Store = storeStatus{OK: store.OK, URL: n.cfg.Broker.Store.URL, LastError: store.LastError}
	status.Store.Checksum, status.Store.Warnings = store.Checksum, append(store.Warnings, n.sweeper.Warnings()...)
	if err := n.ownership.RenewalFailure(); err != nil { // not in store.OK, because uploads go on
		status.Store.OK, status.Store.LastError = false, err.Error()
		if !store.OK && !strings.Contains(err.Error(), store.LastError) {
			status.Store.LastError = join(store.LastError, err.Error())
		}
	}
	cache := n.cache.Stats()
	status.Cache = cacheStatus{Bytes: cache.Bytes, LimitBytes: cache.LimitBytes}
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
		t := tierPartition{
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
			t.nextUpload = predictUpload(o, t.LastError != "" || !store.OK, waiting > 0, now)
		}
		t.LastError = join(join(t.LastError, sweeping[s.Partition]), bad[s.Partition])
		status.Partitions = append(status.Partitions, t)
	}
	slices.SortFunc(status.Partitions, func(a, b tierPartition) int {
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
	segments := []tierSegment{}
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

func describeSegment(topic string, tp cluster.TopicPartition, s catalog.Segment) tierSegment {
	return tierSegment{
		Topic: topic, Partition: tp.Partition, BaseOffset: s.Base, LastOffset: s.End - 1,
		Bytes: s.Object.ObjectBytes, Key: s.Key, State: strings.ToLower(s.State.String()),
	}
}

// localPartitions describes this broker's replicas of a topic.
func (n *Node) localPartitions(topic cluster.TopicID) map[int32]partitionState {
	t, ok := n.meta.Image().TopicByID(topic)
	if !ok {
		return nil
	}
	states := map[int32]partitionState{}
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
func (n *Node) retention(t *image.Topic) []configSource {
	var list []configSource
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
			list = append(list, configSource{Key: v.Name, Value: v.Value, Source: sourceName(v.Source)})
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

func (n *Node) describePartition(t *image.Topic, index int32) partitionState {
	tp := cluster.TopicPartition{Topic: t.ID, Partition: index}
	p := partitionState{Partition: index, Leader: t.Partitions[index].Leader, LeaderEpoch: t.Partitions[index].LeaderEpoch}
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
