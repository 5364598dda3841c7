package topic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// newPartitionsMax is the most partitions that a broker creates for one request, as in Apache Kafka.
const newPartitionsMax = 10_000

// withPartitionLimit adds newPartitionsMax to a refusal that it may have caused. The brokers' message lacks it.
func withPartitionLimit(message string, err error, partitions int32) string {
	if partitions > newPartitionsMax && errors.Is(err, kerr.PolicyViolation) {
		return fmt.Sprintf("%s At most %d partitions can be added at a time.", message, newPartitionsMax)
	}
	return message
}

// parseKeyValuePairs reads k=v pairs.
func parseKeyValuePairs(pairs []string) (map[string]*string, error) {
	m := map[string]*string{}
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" {
			return nil, usage.Errorf("--config %s: want k=v", p)
		}
		value, err := usage.ConfigValue(k, v)
		if err != nil {
			return nil, err
		}
		m[k] = &value
	}
	return m, nil
}

// ErrorWithBrokerMessage returns a topic's Kafka error with the broker's error message as its description.
func ErrorWithBrokerMessage(name string, err error, message string) error {
	switch k, ok := errors.AsType[*kerr.Error](err); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return client.TopicError(name, err)
	case ok && message != "":
		return &client.KafkaError{Kafka: k, Sentence: message}
	}
	return err
}

// invalidConfigError is like ErrorWithBrokerMessage, but adds a hint for the first unknown config key.
func invalidConfigError(topic string, configs map[string]*string, err error, message string) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if _, known := config.TopicKey(name); !known && errors.Is(err, kerr.InvalidConfig) {
			message += keyHint(name, *configs[name])
			break
		}
	}
	return ErrorWithBrokerMessage(topic, err, message)
}

// Create creates a topic with the KEY=VALUE pairs in settings. A count of -1 is the cluster's default.
func Create(
	ctx context.Context, c *client.Flags, name string, partitions int32, replication int16, settings []string,
) (kadm.CreateTopicResponse, error) {
	return sendCreation(ctx, c, (*kadm.Client).CreateTopics, name, partitions, replication, settings)
}

// ValidateCreate returns what Create would, and changes nothing.
func ValidateCreate(
	ctx context.Context, c *client.Flags, name string, partitions int32, replication int16, settings []string,
) (kadm.CreateTopicResponse, error) {
	return sendCreation(ctx, c, (*kadm.Client).ValidateCreateTopics, name, partitions, replication, settings)
}

// creationCall is kadm's method that creates topics or only validates them.
type creationCall func(
	*kadm.Client, context.Context, int32, int16, map[string]*string, ...string,
) (kadm.CreateTopicResponses, error)

func sendCreation(
	ctx context.Context, c *client.Flags, send creationCall,
	name string, partitions int32, replication int16, settings []string,
) (r kadm.CreateTopicResponse, err error) {
	configs, err := parseKeyValuePairs(settings)
	if err != nil {
		return r, err
	}
	err = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		resp, err := send(conn.Admin(), ctx, partitions, replication, configs, name)
		if err != nil {
			return err
		}
		if r, err = resp.On(name, nil); err == nil {
			err = r.Err
		}
		err = invalidConfigError(name, configs, err, withPartitionLimit(r.ErrMessage, err, partitions))
		return explainLocalLimit(
			err,
			Change{Set: settings},
			func() (Settings, error) { return readNewTopicSettings(ctx, conn) },
		)
	})
	return r, err
}

// IDText is a topic id as Kafka writes it.
func IDText(id kadm.TopicID) string { return cluster.TopicID(id).String() }

// guardInternalTopic checks a request to delete a coordinator's internal topic. The broker allows that, as Apache Kafka
// does.
func guardInternalTopic(name string, force bool) error {
	if loss := InternalTopicWarning(name); loss != "" && !force {
		return usage.Errorf("without %s, %s; add --force to delete it anyway", name, loss)
	}
	return nil
}

// guardCoordinatorState demands --force for a change that can make coordinators lose their state. The broker refuses
// such a change of other clients, and leaves this check to the CLI.
func guardCoordinatorState(ctx context.Context, c *client.Flags, name string, change Change) error {
	loss := InternalTopicWarning(name)
	if loss == "" || change.Force {
		return nil
	}
	if change.Partitions >= 0 {
		return usage.Errorf("with more partitions of %s, %s; add --force to do it anyway", name, loss)
	}
	settings, err := ReadSettings(ctx, c, name)
	if err == nil && settings.endsCompaction(change) {
		return usage.Errorf("unless %s has cleanup.policy=compact, %s; add --force to change it anyway", name, loss)
	}
	return err
}

// InternalTopicWarning describes the harm of deleting or repartitioning a coordinator's internal topic. For others it
// returns "".
func InternalTopicWarning(name string) string {
	switch name {
	case cluster.TransactionsTopic:
		return "the coordinators lose track of transactional ids and open transactions hang"
	case "__consumer_offsets":
		return "groups lose their committed offsets"
	}
	return ""
}

// Alter applies a change to a topic. Configs and partitions take a request each, so it first checks that the broker
// accepts the partitions. Otherwise a refused change could leave its configs behind.
func Alter(ctx context.Context, c *client.Flags, name string, change Change) error {
	return sendChange(ctx, c, name, change, false)
}

// ValidateAlter returns the error with which Alter would fail, and changes nothing.
func ValidateAlter(ctx context.Context, c *client.Flags, name string, change Change) error {
	return sendChange(ctx, c, name, change, true)
}

func sendChange(ctx context.Context, c *client.Flags, name string, change Change, validateOnly bool) error {
	if err := guardCoordinatorState(ctx, c, name, change); err != nil {
		return err
	}
	set, err := parseKeyValuePairs(change.Set)
	if err != nil {
		return err
	}
	return c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		alterConfigs, updatePartitions := adm.AlterTopicConfigs, adm.UpdatePartitions
		if validateOnly {
			alterConfigs, updatePartitions = adm.ValidateAlterTopicConfigs, adm.ValidateUpdatePartitions
		}
		if err := checkDeletedKeys(ctx, adm, name, change.Reset); err != nil {
			return err
		}
		if len(set)+len(change.Reset) > 0 {
			if err := sendPartitions(ctx, adm.ValidateUpdatePartitions, name, change.Partitions); err != nil {
				return err
			}
			if err := sendConfigs(ctx, alterConfigs, name, set, change.Reset); err != nil {
				return explainLocalLimit(err, change, func() (Settings, error) { return readSettings(ctx, adm, name) })
			}
		}
		return sendPartitions(ctx, updatePartitions, name, change.Partitions)
	})
}

// ValidateConfigs returns the broker's refusal of a change's configs, and changes nothing.
func ValidateConfigs(ctx context.Context, c *client.Flags, name string, change Change) error {
	set, err := parseKeyValuePairs(change.Set)
	if err != nil {
		return err
	}
	return c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		err := sendConfigs(ctx, adm.ValidateAlterTopicConfigs, name, set, change.Reset)
		return explainLocalLimit(err, change, func() (Settings, error) { return readSettings(ctx, adm, name) })
	})
}

// configsCall and partitionsCall are kadm's methods that apply or only validate a change.
type (
	configsCall    func(context.Context, []kadm.AlterConfig, ...string) (kadm.AlterConfigsResponses, error)
	partitionsCall func(context.Context, int, ...string) (kadm.CreatePartitionsResponses, error)
)

func sendConfigs(ctx context.Context, send configsCall, name string, set map[string]*string, reset []string) error {
	var ops []kadm.AlterConfig
	for k, v := range set {
		ops = append(ops, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: v})
	}
	for _, k := range reset {
		ops = append(ops, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
	}
	resp, err := send(ctx, ops, name)
	if err != nil {
		return err
	}
	r, err := resp.On(name, nil)
	if err == nil {
		err = r.Err
	}
	return invalidConfigError(name, set, err, r.ErrMessage)
}

// sendPartitions sends nothing for a count of -1.
func sendPartitions(ctx context.Context, send partitionsCall, name string, count int32) error {
	if count < 0 {
		return nil
	}
	resp, err := send(ctx, int(count), name)
	if err != nil {
		return err
	}
	r, err := resp.On(name, nil)
	if err == nil {
		err = r.Err
	}
	return ErrorWithBrokerMessage(name, err, withPartitionLimit(r.ErrMessage, err, count))
}

// checkDeletedKeys rejects --delete-config with an unknown key. Brokers accept such a
// key, so a typo would leave the intended setting in place.
func checkDeletedKeys(ctx context.Context, adm *kadm.Client, name string, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	settings, err := readSettings(ctx, adm, name)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if !slices.ContainsFunc(settings, func(c kadm.Config) bool { return c.Key == key }) {
			return client.KafkaErrorf(
				kerr.InvalidConfig,
				"--delete-config %s: topics have no such key%s",
				key,
				keyHint(key, ""),
			)
		}
	}
	return nil
}

// Status fetches a topic's status. If it uses the admin listener, it checks the topic id against the bootstrap
// server's. That detects a listener of another cluster. Apache Kafka gives client.ErrStatusUnsupported.
func Status(ctx context.Context, c *client.Flags, name string) (s report.Topic, err error) {
	path := report.TopicPath + "?topic=" + url.QueryEscape(name)
	if c.Admin == "" {
		err = c.GetStatus(ctx, path, &s)
		return s, err
	}
	t, err := c.FindTopic(ctx, name)
	if err != nil {
		return s, err
	}
	err = c.GetFromAdmin(ctx, path, &s)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return s, err
	}
	if err != nil || s.ID != IDText(t.ID) {
		return s, &client.ExplainedError{
			Err: fmt.Errorf(
				"the admin listener %s does not know the topic %s of %s: --admin must name a broker of the same cluster",
				config.RedactURL(c.Admin), name, c.Bootstrap),
		}
	}
	return s, nil
}
