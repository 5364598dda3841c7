package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

type topicFlags struct {
	*client.Flags
	partitions  int32
	replication int16
	configs     []string
	delete      []string
	wait        bool
	noWait      bool
	rate        string
	all         bool
	force       bool
	forever     bool // --timeout was not given, so a wait has no limit
	sort        string
	namesOnly   bool
	long        bool
}

func Command(c *client.Flags) *cobra.Command {
	f := &topicFlags{Flags: c}
	cmd := usage.ParentOf(&cobra.Command{Use: "topic", Short: "Create, list, describe, alter, trim and delete topics"})
	c.AddTo(cmd)
	create := &cobra.Command{
		Use: "create NAME", Short: "Create a topic", Args: usage.ExactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.create(cmd.Context(), args[0]) },
	}
	create.Flags().Int32Var(&f.partitions, "partitions", -1, "number of partitions (-1: the broker's default)")
	create.Flags().Int16Var(&f.replication, "replication-factor", -1, "number of replicas (-1: the cluster's default)")
	create.Flags().StringArrayVar(&f.configs, "config", nil, "topic setting as `KEY=VALUE`; repeatable")
	list := &cobra.Command{
		Use: "list", Short: "List the topics with their partitions and sizes", Args: usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.list(cmd.Context()) },
	}
	list.Flags().BoolVarP(&f.namesOnly, "names", "q", false, "print only the names, one per line (the default in a pipe)")
	list.Flags().BoolVarP(&f.long, "long", "l", false, "print partitions and sizes too (the default on a terminal)")
	list.Flags().StringVar(&f.sort, "sort", "name", "`ORDER` of the topics: name, size, or traffic, which takes about 3 seconds to measure; size and traffic print their figures in a pipe too")
	usage.CompleteWith(list, "sort", "name", "size", "traffic")
	describe := &cobra.Command{
		Use: "describe NAME", Short: "Show a topic's retention settings, config overrides, offsets and sizes", Args: usage.ExactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error { return f.describe(cmd.Context(), args[0]) },
	}
	alter := &cobra.Command{
		Use: "alter NAME|--all", Short: "Change the partition count, the replication factor or configs", Args: usage.TopicOrAll(&f.all),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.forever = !cmd.Flags().Changed("timeout")
			return f.alter(cmd.Context(), strings.Join(args, ""), cmd.Flags().Changed("replication-factor"))
		},
	}
	alter.Flags().Int16Var(&f.replication, "replication-factor", -1, "new number of replicas; the command waits while the copies make progress, or for an explicit --timeout at most")
	alter.Flags().BoolVar(&f.all, "all", false, "change the replication factor of every topic")
	alter.Flags().BoolVar(&f.noWait, "no-wait", false, "return once the copying of replicas has started")
	alter.Flags().StringVar(&f.rate, "rate", "", "the most `BYTES` a second, such as 20MiB, that each broker copies for the new replicas; 0 lifts the limit of running copies (default: no limit)")
	alter.Flags().Int32Var(&f.partitions, "partitions", -1, "new number of partitions; it can only grow")
	alter.Flags().StringArrayVar(&f.configs, "config", nil, "topic setting as `KEY=VALUE`; repeatable")
	alter.Flags().StringArrayVar(&f.delete, "delete-config", nil, "reset this `KEY` to its default; repeatable")
	del := &cobra.Command{
		Use: "delete NAME", Short: "Delete a topic and its objects in the tier", Args: usage.ExactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.forever = !cmd.Flags().Changed("timeout")
			return f.remove(cmd.Context(), args[0])
		},
	}
	del.Flags().BoolVar(&f.wait, "wait", false, "wait until the topic's objects are deleted too; only an explicit --timeout limits the wait")
	alter.Flags().BoolVar(&f.force, "force", false, "add partitions even to "+cluster.TransactionsTopic)
	del.Flags().BoolVar(&f.force, "force", false, "delete even "+cluster.TransactionsTopic)
	cmd.AddCommand(create, list, describe, alter, newTrim(c), del)
	return cmd
}

// keyValues reads k=v pairs.
func keyValues(pairs []string) (map[string]*string, error) {
	m := map[string]*string{}
	for _, p := range pairs {
		k, v, ok := strings.Cut(p, "=")
		if !ok || k == "" {
			return nil, usage.Errorf("--config %s: want k=v", p)
		}
		m[k] = &v
	}
	return m, nil
}

// withMessage adds the broker's sentence to a Kafka error of a topic.
func withMessage(name string, err error, message string) error {
	switch k, ok := errors.AsType[*kerr.Error](err); {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return client.TopicError(name, err)
	case ok && message != "":
		return &client.KafkaError{Kafka: k, Sentence: message}
	}
	return err
}

// refusedConfig is withMessage for rejected configs. It suggests a key for the first unknown one.
func refusedConfig(topic string, configs map[string]*string, err error, message string) error {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		if _, known := config.TopicKey(name); !known && errors.Is(err, kerr.InvalidConfig) {
			if near := config.Nearest(name, config.TopicScope); near != "" {
				message += " (did you mean " + near + "?)"
			}
			break
		}
	}
	return withMessage(topic, err, message)
}

// Create creates a topic with the KEY=VALUE pairs in settings. A count of -1 is the cluster's default.
func Create(ctx context.Context, c *client.Flags, name string, partitions int32, replication int16, settings []string) (r kadm.CreateTopicResponse, err error) {
	configs, err := keyValues(settings)
	if err != nil {
		return r, err
	}
	err = c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		resp, err := adm.CreateTopics(ctx, partitions, replication, configs, name)
		if err != nil {
			return err
		}
		if r, err = resp.On(name, nil); err == nil {
			err = r.Err
		}
		return refusedConfig(name, configs, err, r.ErrMessage)
	})
	return r, err
}

func (f *topicFlags) create(ctx context.Context, name string) error {
	r, err := Create(ctx, f.Flags, name, f.partitions, f.replication, f.configs)
	if err != nil {
		return err
	}
	if gap := BackupGap(r, f.Command); gap != "" {
		defer f.Notef("warning: %s", gap)
	}
	line := fmt.Sprintf("created topic %s with %s", name, output.Counted(int64(r.NumPartitions), "partition"))
	if r.ReplicationFactor > 1 {
		line += fmt.Sprintf(" and replication factor %d", r.ReplicationFactor)
	}
	return f.Print(map[string]any{"topic": name, "id": idText(r.ID), "partitions": r.NumPartitions, "replicationFactor": r.ReplicationFactor}, line)
}

// idText is a topic id as Kafka writes it.
func idText(id kadm.TopicID) string { return cluster.TopicID(id).String() }

func (f *topicFlags) alter(ctx context.Context, name string, replicas bool) error {
	settings := f.partitions >= 0 || len(f.configs)+len(f.delete) > 0
	rate, err := usage.Rate(cmp.Or(f.rate, "0"))
	switch {
	case err != nil:
		return err
	case f.rate != "" && !replicas:
		return usage.Errorf("--rate goes with --replication-factor")
	case !settings && !replicas:
		return usage.Errorf("nothing to change: give --partitions, --replication-factor, --config or --delete-config")
	case replicas && f.replication < 1:
		return usage.Errorf("--replication-factor %d: want 1 or more", f.replication)
	case settings && f.all:
		return usage.Errorf("--all goes with --replication-factor alone; name a topic for other changes")
	case settings:
		if err := Alter(ctx, f.Flags, name, Change{Partitions: f.partitions, Set: f.configs, Reset: f.delete, Force: f.force}); err != nil {
			return err
		}
	}
	if replicas {
		return f.alterReplication(ctx, name, rate)
	}
	return f.Print(map[string]any{"topic": name}, "altered topic "+name)
}

// waitLimit bounds a wait for the cluster's background work by an explicit --timeout.
func (f *topicFlags) waitLimit(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.forever {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, f.Timeout)
}

// guardInternal runs before a topic is deleted or gets partitions. Coordinators find an
// id by its hash over the partitions of their topic, so either change loses their state.
// The broker allows both, as Apache Kafka does.
func guardInternal(c *client.Flags, name string, force bool) error {
	switch loss := InternalLoss(name); {
	case name == cluster.TransactionsTopic && !force:
		return usage.Errorf("after this change of %s, %s; add --force to do it anyway", name, loss)
	case name == "__consumer_offsets":
		c.Notef("warning: after this change of %s, %s", name, loss)
	}
	return nil
}

// InternalLoss says what else is lost if a topic is deleted or gets partitions, or returns "".
func InternalLoss(name string) string {
	switch name {
	case cluster.TransactionsTopic:
		return "the coordinators lose track of transactional ids and open transactions hang"
	case "__consumer_offsets":
		return "groups lose their committed offsets"
	}
	return ""
}

// Alter applies a change to a topic.
func Alter(ctx context.Context, c *client.Flags, name string, change Change) error {
	if change.Partitions >= 0 {
		if err := guardInternal(c, name, change.Force); err != nil {
			return err
		}
	}
	set, err := keyValues(change.Set)
	if err != nil {
		return err
	}
	var ops []kadm.AlterConfig
	for k, v := range set {
		ops = append(ops, kadm.AlterConfig{Op: kadm.SetConfig, Name: k, Value: v})
	}
	for _, k := range change.Reset {
		ops = append(ops, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: k})
	}
	return c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		if err := checkDeleted(ctx, adm, name, change.Reset); err != nil {
			return err
		}
		if len(ops) > 0 {
			resp, err := adm.AlterTopicConfigs(ctx, ops, name)
			if err != nil {
				return err
			}
			r, err := resp.On(name, nil)
			if err == nil {
				err = r.Err
			}
			if err != nil {
				return refusedConfig(name, set, err, r.ErrMessage)
			}
		}
		if change.Partitions >= 0 {
			resp, err := adm.UpdatePartitions(ctx, int(change.Partitions), name)
			if err != nil {
				return err
			}
			r, err := resp.On(name, nil)
			if err == nil {
				err = r.Err
			}
			if err != nil {
				return withMessage(name, err, r.ErrMessage)
			}
		}
		return nil
	})
}

// checkDeleted rejects --delete-config with an unknown key. Brokers accept such a
// key, so a typo would leave the intended setting in place.
func checkDeleted(ctx context.Context, adm *kadm.Client, name string, keys []string) error {
	if len(keys) == 0 {
		return nil
	}
	settings, err := readSettings(ctx, adm, name)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if !slices.ContainsFunc(settings, func(c kadm.Config) bool { return c.Key == key }) {
			hint := ""
			if near := config.Nearest(key, config.TopicScope); near != "" {
				hint = " (did you mean " + near + "?)"
			}
			return client.KafkaErrorf(kerr.InvalidConfig, "--delete-config %s: topics have no such key%s", key, hint)
		}
	}
	return nil
}

// Status reads a topic's status page. With the admin listener, comparing topic ids
// detects the wrong cluster even if an older broker sends no cluster id.
func Status(ctx context.Context, c *client.Flags, name string) (s report.Topic, err error) {
	path := report.TopicPath + "?topic=" + url.QueryEscape(name)
	if c.Admin == "" {
		if err = c.GetPage(ctx, path, &s); !errors.Is(err, client.ErrNoPage) {
			return s, err
		}
	}
	t, err := c.FindTopic(ctx, name)
	if err != nil {
		return s, err
	}
	err = c.GetFromAdmin(ctx, path, &s)
	if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return s, err
	}
	if err != nil || s.ID != idText(t.ID) {
		return s, &client.ExplainedError{Err: fmt.Errorf("the admin listener %s does not know the topic %s of %s: --admin must name a broker of the same cluster", c.Admin, name, c.Bootstrap)}
	}
	return s, nil
}

// DeleteOptions changes the checks that precede a deletion.
type DeleteOptions struct {
	Force    bool // delete even the transaction log
	WillWait bool // the caller will wait until the topic's objects are deleted
}

// Delete deletes a topic. It does not wait for the objects in the tier.
func Delete(ctx context.Context, c *client.Flags, name string, opts DeleteOptions) (id kadm.TopicID, err error) {
	if err := guardInternal(c, name, opts.Force); err != nil {
		return id, err
	}
	if opts.WillWait { // check that the wait is possible before deleting anything
		if _, err := Status(ctx, c, name); err != nil {
			return id, err
		}
	}
	err = c.WithAdmin(ctx, func(ctx context.Context, adm *kadm.Client) error {
		resp, err := adm.DeleteTopics(ctx, name)
		if err != nil {
			return err
		}
		r, err := resp.On(name, nil)
		if err == nil {
			err = r.Err
		}
		id = r.ID
		return withMessage(name, err, r.ErrMessage)
	})
	return id, err
}
