package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/broker/partition"
	"strandline/broker/replicas"
	"strandline/broker/storage/cleaner"
	"strandline/internal/cluster"
	"strandline/internal/hold"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/server/status/timeline"
)

// localPartitions describes this broker's replicas of a topic.
func (r *Reporter) localPartitions(topic cluster.TopicID) map[int32]report.PartitionState {
	t, ok := r.Meta.Image().TopicByID(topic)
	if !ok {
		return nil
	}
	states := map[int32]report.PartitionState{}
	for i, p := range t.Partitions {
		if slices.Contains(p.Replicas, r.Self) {
			states[int32(i)] = r.describePartition(t, int32(i))
		}
	}
	return states
}

func (r *Reporter) configLayers(t *image.Topic) config.Layers {
	img := r.Meta.Image()
	return config.Layers{
		Topic:           t.Configs,
		Broker:          img.BrokerConfig(r.Self),
		Cluster:         img.BrokerConfig(cluster.NoBroker),
		Static:          img.WithRegisteredTopicDefaults(r.Broker.Static),
		TieredByDefault: t.Tiered,
		MinISRByDefault: t.Partitions[0].MinISR,
	}
}

// TopicConfig returns the settings that apply to a topic.
func (r *Reporter) TopicConfig(t *image.Topic) config.Topic {
	layers := r.configLayers(t)
	return r.Meta.Image().Limits().RaisedFor(r.Self, layers).EffectiveTopic(layers)
}

// retentionConfigs lists the settings that limit a topic's size, with their sources. It
// omits those that have no effect on a compacted topic.
func (r *Reporter) retentionConfigs(t *image.Topic) []report.ConfigSource {
	var list []report.ConfigSource
	layers := r.configLayers(t)
	raised := r.Meta.Image().Limits().RaisedFor(r.Self, layers)
	layers = layers.With(raised)
	settings := config.EffectiveTopic(layers)
	compacted, deletes := settings.CleanupPolicy.Compact(), settings.CleanupPolicy.Delete()
	for _, v := range config.DescribeTopic(layers) {
		shown := false
		switch v.Name {
		case "segment.bytes", "segment.ms", "cleanup.policy":
			shown = true
		case minISRKey:
			shown = r.Meta.Image().Clustered()
		case "retention.ms", "retention.bytes":
			shown = deletes || !compacted
		case "local.retention.ms", "local.retention.bytes":
			shown = (settings.Tiered && !settings.KeepsWholeLogs) || !compacted
		case "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms", "delete.retention.ms":
			shown = compacted
		}
		switch {
		case !shown:
		case v.Name == minISRKey && v.Source == config.SourceDefault:
			list = append(list, defaultMinISR(t, v))
		default:
			list = append(list, appliedConfig(v, raised))
		}
	}
	return list
}

const minISRKey = "min.insync.replicas"

// defaultMinISR describes the default min ISR, which follows each partition's number of replicas. Where the partitions
// differ, it gives the lowest, because that says what the topic can lose.
func defaultMinISR(t *image.Topic, v config.Value) report.ConfigSource {
	c := report.ConfigSource{Key: v.Name, Value: v.Value, Source: v.Source.Description()}
	counts := map[int32]int64{}
	for _, p := range t.Partitions {
		counts[p.MinISR]++
	}
	if values := slices.Sorted(maps.Keys(counts)); len(values) > 1 {
		c.Value = fmt.Sprint(values[0])
		c.Source += fmt.Sprintf(" of %s; the others have %d",
			output.Pluralize(counts[values[0]], "partition"), values[len(values)-1])
	}
	return c
}

// appliedConfig describes a topic's value, and says so if it applies because the brokers' defaults differ.
func appliedConfig(v config.Value, raised config.RaisedLimits) report.ConfigSource {
	c := report.ConfigSource{Key: v.Name, Value: v.Value, Source: v.Source.Description()}
	for key, limit := range raised {
		switch {
		case key.TopicKey != v.Name:
		case key == config.PolicyLimit && limit.Policy() == 0:
			c.Source = "none applies while the brokers' policies differ"
		case key == config.PolicyLimit:
			c.Source = "what the brokers' differing policies share"
		default:
			c.Source = fmt.Sprintf("broker %d, which keeps most", limit.Broker)
		}
	}
	if raised.SuspendsDeletion() && (v.Name == config.AgeLimit.TopicKey || v.Name == config.SizeLimit.TopicKey) {
		c.Value = "-1"
		c.Source = "suspended while the brokers' policies differ"
	}
	return c
}

// topicConfigOverrides lists the settings that are set on the topic itself.
func (r *Reporter) topicConfigOverrides(t *image.Topic) (list []report.ConfigSource) {
	for _, v := range config.DescribeTopic(r.configLayers(t)) {
		if v.Source == config.SourceTopic {
			list = append(list, report.ConfigSource{Key: v.Name, Value: v.Value, Source: v.Source.Description()})
		}
	}
	return list
}

func (r *Reporter) describePartition(t *image.Topic, index int32) report.PartitionState {
	tp := cluster.TopicPartition{Topic: t.ID, Partition: index}
	p := report.PartitionState{
		Partition:   index,
		Leader:      t.Partitions[index].Leader,
		LeaderEpoch: t.Partitions[index].LeaderEpoch,
	}
	p.Attachment = r.describeAttachment(t, tp, r.Now())
	o, err := r.Replicas.DescribeReplica(tp)
	if err != nil {
		p.Offline = err.Error()
		return p
	}
	s := o.Status
	summary, _ := r.Meta.Catalog().Summary(tp)
	p.LogStartOffset = s.LogStartOffset
	p.LocalStartOffset = s.LocalLogStartOffset
	p.RemoteEndOffset = s.RemoteEndOffset
	p.HighWatermark = s.HighWatermark
	p.LogEndOffset = s.LogEndOffset
	p.LocalBytes = s.LocalBytes
	p.Reads = readsOf(&s)
	p.RemoteBytes = summary.LiveBytes
	if p.Attachment == nil {
		o.SealsBy = r.sealDeadline(&o)
	}
	p.Seals, p.NextRetention = describeNextSegmentRoll(o, r.Now()), nextRetentionText(o)
	switch src := (timeline.Source{Status: s, Catalog: r.Meta.Catalog(), Now: r.Now()}); {
	case slices.ContainsFunc(r.Replicas.Holds(tp), func(h *hold.Hold) bool { return h.Stops(hold.Retention) }):
		p.NextRetention = "keeps expired records, because retention is paused"
	case s.Leading && !t.AttachMode().ReadOnly() && timeline.Spares(src, o.Settings):
		p.SparesExpired = true
		p.NextRetention += "; records older than retention.ms stay for up to a day after their write or upload"
	}
	if t.AttachMode().ReadOnly() {
		p.Seals = "never: the topic is read-only"
	}
	if n := len(s.Segments); n > 0 {
		p.ActiveOffset = new(s.Segments[n-1].Base)
	}
	p.OpenTransaction = r.describeOldestOpenTransaction(&s)
	if p.TierCompaction = r.tierCompaction(&s, o.Settings); p.TierCompaction != nil {
		p.Compaction = p.TierCompaction.Detail
	}
	if c := o.Compaction; c != nil {
		p.Compaction = compactionText(c, o.Settings)
		if c.Seen {
			d := c.Dirt
			p.DirtyRatio = &d.Ratio
			p.LocalCompaction = &report.LocalCompaction{
				LiveBytes:      d.CleanBytes - d.DeadBytes,
				DeadBytes:      d.DeadBytes,
				UnindexedBytes: d.DirtyBytes,
				EndOffset:      d.Bound,
			}
		}
	}
	return p
}

func readsOf(s *partition.Status) report.Reads {
	return report.Reads{WholeLog: s.WholeLog, NeedsStore: s.ReadsNeedStore}
}

// compactionText describes the state of a partition's compaction and its next step.
func compactionText(c *replicas.CompactionStatus, settings config.Topic) string {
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

func nextRetentionText(o replicas.ReplicaReport) string {
	if len(o.Plan.Removals) == 0 {
		return "removes nothing"
	}
	reasons := map[cleaner.RemovalReason]int{}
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
	return fmt.Sprintf("removes %d local segments with %s: %s",
		len(o.Plan.Removals), units.Bytes(bytes), strings.Join(why, ", "))
}

// describeOldestOpenTransaction describes a partition's earliest open transaction, or returns nil.
func (r *Reporter) describeOldestOpenTransaction(s *partition.Status) *report.OpenTransaction {
	if s.OpenTxns == 0 {
		return nil
	}
	return &report.OpenTransaction{
		ProducerID:   s.OldestTxn.ProducerID,
		StartOffset:  s.OldestTxn.First,
		AgeSeconds:   r.TxnAges.Of(s.OldestTxn).Seconds(),
		HeldRecords:  int64(max(0, s.HighWatermark-s.LastStableOffset)),
		HeldSegments: s.HeldSegments,
		Others:       s.OpenTxns - 1,
	}
}
