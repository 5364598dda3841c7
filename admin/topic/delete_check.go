package topic

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/consume"
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// deletionFacts are what decides whether a broker deletes a topic. A fact that the user may not see is false.
type deletionFacts struct {
	topic                          kadm.TopicDetail
	traits                         report.TopicTraits
	denied, disabled, awaitsResume bool
}

// CheckDelete returns the error with which Delete would fail, as far as the user may see its cause. DeleteTopics cannot
// validate alone, so this repeats the broker's rules.
func CheckDelete(ctx context.Context, c *client.Flags, name string, opts DeleteOptions) error {
	if err := opts.check(ctx, c, name); err != nil {
		return err
	}
	var facts deletionFacts
	err := c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) (err error) {
		if facts.topic, err = consume.FindTopic(ctx, conn, name); err != nil {
			return err
		}
		rights := facts.topic.AuthorizedOperations
		// Delete on the cluster is enough too. No answer shows that right, so Alter there stands for it.
		facts.denied = len(rights) > 0 && !slices.Contains(rights, kmsg.ACLOperationDelete) &&
			client.DeniesOnCluster(ctx, conn, kmsg.ACLOperationAlter)
		facts.disabled = deletionIsDisabled(ctx, conn)
		return nil
	})
	if err != nil {
		return err
	}
	traits, _ := FetchTraits(ctx, c, name) // Apache Kafka has none
	facts.traits = traits[name]
	facts.awaitsResume = awaitsResume(ctx, c, name)
	return facts.refusal()
}

func (f deletionFacts) refusal() error {
	switch name := f.topic.Topic; {
	case f.disabled:
		return client.KafkaErrorf(kerr.TopicDeletionDisabled, "the brokers have delete.topic.enable=false")
	case f.denied:
		return client.KafkaErrorf(kerr.TopicAuthorizationFailed, "a deletion needs Delete on topic %s", name)
	case f.topic.IsInternal && name == cluster.SchemasTopic:
		return client.KafkaErrorf(kerr.InvalidTopicException, "%s holds the schema registry, and cannot be deleted", name)
	case f.traits.Protected:
		return client.KafkaErrorf(kerr.PolicyViolation, "topic %s has %s=true, and cannot be deleted; "+
			"first lift the protection with `strandline topic alter %[1]s --config %[2]s=false`", name, config.ProtectionKey)
	case f.awaitsResume && f.traits.Attached == config.NotAttached:
		return client.KafkaErrorf(kerr.InvalidRequest,
			"topic %s was recovered or restored, and cannot be deleted before `strandline tier resume`", name)
	}
	return nil
}

func deletionIsDisabled(ctx context.Context, conn *client.Connection) bool {
	ctx, cancel := context.WithTimeout(ctx, conn.Flags.Timeout/4)
	defer cancel()
	meta, err := conn.Admin().BrokerMetadata(ctx)
	if err != nil || client.DeniesBrokerConfigs(ctx, conn) {
		return false
	}
	described, _ := conn.Admin().DescribeBrokerConfigs(ctx, meta.Controller) // without an answer, it stays unknown
	isOff := func(c kadm.Config) bool { return c.Key == "delete.topic.enable" && c.MaybeValue() == "false" }
	return slices.ContainsFunc(
		described,
		func(r kadm.ResourceConfig) bool { return slices.ContainsFunc(r.Configs, isOff) },
	)
}
