package topic

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/metadata/config"
)

// Outline is the part of report.Topic that Kafka's APIs show to a user with rights on the topic alone.
type Outline struct {
	Topic      string                `json:"topic"`
	ID         string                `json:"id"`
	Retention  []report.ConfigSource `json:"retention"` // empty without DescribeConfigs
	Overrides  []report.ConfigSource `json:"overrides,omitempty"`
	Partitions []PartitionOutline    `json:"partitions"`
}

// PartitionOutline lacks the offsets if its leader does not answer.
type PartitionOutline struct {
	Partition      int32              `json:"partition"`
	Leader         int32              `json:"leader"`
	LogStartOffset output.OptionalInt `json:"logStartOffset"`
	HighWatermark  output.OptionalInt `json:"highWatermark"`
	Replicas       []int32            `json:"replicas"`
	ISR            []int32            `json:"isr"`
}

// ReadOutline is for Apache Kafka, and for a user to whom Status is denied.
func ReadOutline(ctx context.Context, c *client.Flags, name string) (o Outline, err error) {
	t, err := c.FindTopic(ctx, name)
	if err != nil {
		return o, err
	}
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		settings, err := readSettingsIfAllowed(ctx, conn, name)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, c.Timeout/4)
		defer cancel()
		starts, _ := conn.Admin().ListStartOffsets(ctx, name) // a failure shows in each partition
		ends, _ := conn.Admin().ListEndOffsets(ctx, name)
		o = outlineOf(t, settings, starts, ends)
		return nil
	})
	return o, err
}

func outlineOf(t kadm.TopicDetail, settings Settings, starts, ends kadm.ListedOffsets) Outline {
	o := Outline{Topic: t.Topic, ID: IDText(t.ID)}
	keys := []string{policyKey, "min.insync.replicas"}
	if policy := config.EffectiveTopic(settings.layers()).CleanupPolicy; policy.Delete() {
		keys = append(keys, "retention.ms", "retention.bytes")
	}
	for _, c := range settings {
		source := config.Source(c.Source)
		setting := report.ConfigSource{Key: c.Key, Value: c.MaybeValue(), Source: source.Description()}
		if slices.Contains(keys, c.Key) {
			o.Retention = append(o.Retention, setting)
		}
		if source == config.SourceTopic {
			o.Overrides = append(o.Overrides, setting)
		}
	}
	offsetOf := func(listed kadm.ListedOffsets, p int32) output.OptionalInt {
		l, err := client.ListedOffset(listed, t.Topic, p)
		return output.OptionalInt{N: l.Offset, OK: err == nil}
	}
	for _, p := range t.Partitions.Sorted() {
		o.Partitions = append(o.Partitions, PartitionOutline{
			Partition:      p.Partition,
			Leader:         p.Leader,
			LogStartOffset: offsetOf(starts, p.Partition),
			HighWatermark:  offsetOf(ends, p.Partition),
			Replicas:       p.Replicas,
			ISR:            p.ISR,
		})
	}
	return o
}
