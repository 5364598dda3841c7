package topic

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/metadata/config"
)

// explainLocalLimit says what to change if a broker has refused a change because a local limit would exceed the total
// one. The broker's message is Kafka's, which blames the local key even if the user has changed only the other. It
// returns any other refusal unchanged. read returns the settings that the change applies to.
func explainLocalLimit(refusal error, change Change, read func() (Settings, error)) error {
	if !errors.Is(refusal, kerr.InvalidConfig) {
		return refusal
	}
	before, err := read()
	after, valid := before.layersAfter(change)
	if err != nil || !valid || config.ValidateTopicValues(after.Topic) != nil {
		return refusal
	}
	broken, ok := errors.AsType[*config.KeyError](
		config.ValidateTopic(config.TopicCheck{Layers: after, TierAvailable: true}),
	)
	if !ok || !strings.HasPrefix(broken.Key, "local.retention.") {
		return refusal
	}
	local, total := broken.Key, strings.TrimPrefix(broken.Key, "local.")
	words := valuesInWords(after)
	return client.KafkaErrorf(kerr.InvalidConfig,
		"%s would be %s, but the disks alone would keep more, because %s is %s; set %[3]s no higher than %[1]s, "+
			"or to -2, which makes them equal", total, words[total], local, words[local])
}

// readNewTopicSettings returns what a new topic inherits from a broker. It takes the topic to be tiered, because a
// broker checks local limits only then.
func readNewTopicSettings(ctx context.Context, conn *client.Connection) (Settings, error) {
	meta, err := conn.Admin().BrokerMetadata(ctx)
	if err != nil || len(meta.Brokers) == 0 || client.DeniesBrokerConfigs(ctx, conn) { // a denial would be audited
		return nil, err
	}
	described, err := conn.Admin().DescribeBrokerConfigs(ctx, meta.Brokers[0].NodeID)
	settings := Settings{{Key: tierKey, Value: new("true")}}
	for _, broker := range described {
		settings = append(settings, broker.Configs...)
	}
	return settings, err
}
