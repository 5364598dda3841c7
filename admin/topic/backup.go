package topic

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/metadata/config"
	"strandline/tiering/backup"
)

// BackupWarning says why the backup does not cover a new topic, with the remedy. It is "" if the
// topic is covered, and if the answer cannot tell: Apache Kafka has no such backup, and
// a caller without DescribeConfigs gets no configs. command turns arguments into a command line.
func BackupWarning(created kadm.CreateTopicResponse, command func(args string) string) string {
	values := map[string]string{}
	for key, c := range created.Configs {
		if c.Value != nil {
			values[key] = *c.Value
		}
	}
	settings := config.EffectiveTopic(config.Layers{Topic: values})
	why := backup.WhyLagUnbounded(settings)
	if why == "" || values["remote.copy.max.lag.ms"] == "" {
		return ""
	}
	gap := fmt.Sprintf("topic %s is not covered by the backup: %s", created.Topic, why)
	if settings.Tiered || config.Source(created.Configs["remote.storage.enable"].Source) == config.SourceTopic {
		return gap
	}
	alter := "topic alter " + created.Topic + " --config remote.storage.enable=true"
	if !settings.CleanupPolicy.Compact() {
		return fmt.Sprintf("%s. Once all brokers have a remote.store.url, run `%s`", gap, command(alter))
	}
	if config.Source(created.Configs["cleanup.policy"].Source) != config.SourceTopic { // the tier compacts by a topic's own policy only
		alter += " --config cleanup.policy=" + values["cleanup.policy"]
	}
	return fmt.Sprintf("%s. With a remote.store.url, `%s` tiers it, and the brokers' log.remote.storage.compacted.enable=true tiers later topics that set compact", gap, command(alter))
}
