package topic

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/metadata/config"
	"strandline/tiering/archive"
)

// BackupWarning explains why a new topic is not backed up to the object store, and how to fix that. It returns "" if
// the topic is backed up, if the broker's log.remote.copy.max.lag.ms=-1 waives the backup, or if the response lacks the
// configs to tell (Apache Kafka, or no DescribeConfigs permission). command turns arguments into a command line.
func BackupWarning(created kadm.CreateTopicResponse, command func(args string) string) string {
	values := map[string]string{}
	for key, c := range created.Configs {
		if c.Value != nil {
			values[key] = *c.Value
		}
	}
	settings := config.EffectiveTopic(config.Layers{Topic: values})
	why := archive.UnboundedUploadLagReason(settings)
	const lagKey = "remote.copy.max.lag.ms"
	waived := values[lagKey] == "-1" && config.Source(created.Configs[lagKey].Source) != config.SourceTopic
	if why == "" || waived || values[lagKey] == "" {
		return ""
	}
	gap := fmt.Sprintf("topic %s is not covered by the backup: %s", created.Topic, why)
	if settings.Tiered || config.Source(created.Configs["remote.storage.enable"].Source) == config.SourceTopic {
		return gap
	}
	alter := "topic alter " + created.Topic + " --config remote.storage.enable=true"
	if settings.CleanupPolicy.Compact() {
		alter += " --config local.retention.bytes=-1" // for whole logs
		// tiered compaction ignores a policy inherited from the broker
		if config.Source(created.Configs["cleanup.policy"].Source) != config.SourceTopic {
			alter += " --config cleanup.policy=" + values["cleanup.policy"]
		}
	}
	return fmt.Sprintf("%s. Once all brokers have a remote.store.url, run `%s`", gap, command(alter))
}
