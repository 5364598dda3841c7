package topic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	ops "strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/internal/cluster"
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
	yes         bool
	ifNotExists bool
	forever     bool // --timeout was not given, so a wait has no limit
	sort        string
	namesOnly   bool
	long        bool
}

const configFlagHelp = "topic setting as `KEY=VALUE`, such as retention.ms=7d or retention.bytes=10GiB; repeatable"

func Command(c *client.Flags) *cobra.Command {
	f := &topicFlags{Flags: c}
	cmd := usage.AsCommandGroup(&cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, alter, trim, restore and delete topics",
	})
	c.AddTo(cmd)
	create := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a topic",
		Args:  usage.ExactArgs(1, "one topic name"),
		Long: "Create a topic.\n\n" +
			"A warning says if the backup does not cover it. That check needs DescribeConfigs on the topic.",
		RunE: func(cmd *cobra.Command, args []string) error { return f.create(cmd.Context(), args[0]) },
	}
	create.Flags().Int32Var(&f.partitions, "partitions", -1, "number of partitions (-1: the broker's default)")
	create.Flags().Int16Var(&f.replication, "replication-factor", -1, "number of replicas (-1: the cluster's default)")
	create.Flags().StringArrayVar(&f.configs, "config", nil, configFlagHelp)
	create.Flags().BoolVar(&f.ifNotExists, "if-not-exists", false,
		"succeed if the topic exists, and leave it as it is; the JSON field created is then false")
	list := &cobra.Command{
		Use:   "list",
		Short: "List the topics with their partitions and sizes",
		Args:  usage.ExactArgs(0, "no argument"),
		Long: "List the topics with their partitions and sizes.\n\n" +
			"The local size sums all replicas, and --sort size adds the remote size to it. Traffic is that\n" +
			"of clients, without replication. Its JSON fields are inBytesPerSecond and outBytesPerSecond.",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.list(cmd.Context()) },
	}
	list.Flags().BoolVarP(&f.namesOnly, "names", "q", false, "print only the names, one per line (the default in a pipe)")
	list.Flags().BoolVarP(&f.long, "long", "l", false, "print partitions and sizes too (the default on a terminal)")
	list.Flags().StringVar(&f.sort, "sort", "name",
		"`ORDER` of the topics: name, size, or traffic, which takes about 3 seconds to measure; size and traffic print their figures in a pipe too")
	usage.SetFlagCompletions(list, "sort", "name", "size", "traffic")
	describe := &cobra.Command{
		Use:   "describe NAME",
		Short: "Show a topic's retention settings, config overrides, offsets and sizes",
		Args:  usage.ExactArgs(1, "one topic name"),
		Long: "Show a topic's retention settings, config overrides, offsets and sizes, and what retention\n" +
			"or compaction does next. A partition's local size is its leader's; the replicas follow below.\n\n" +
			"In JSON, unanswered names the brokers that did not answer, as it does for topic delete.",
		RunE: func(cmd *cobra.Command, args []string) error { return f.describe(cmd.Context(), args[0]) },
	}
	alter := &cobra.Command{
		Use:   "alter NAME|--all",
		Short: "Change the partition count, the replication factor or configs",
		Args:  usage.RequireTopicOrAllFlag(&f.all),
		Long: "Change the partition count, the replication factor or configs.\n\n" +
			"A change that shortens retention prints the old and new values, and a warning. If standard\n" +
			"error is a terminal, the command first waits ten seconds, so that Ctrl-C can cancel it.\n\n" +
			"It also names the groups that a change endangers, and waits: those that lag if retention\n" +
			"gets shorter, all readers for zstd, lz4 or snappy, and those that may skip records in added\n" +
			"partitions. Consumer groups start those at offset 0, unless they only store offsets.",
		RunE: func(cmd *cobra.Command, args []string) error {
			f.forever = !cmd.Flags().Changed("timeout")
			return f.alter(cmd.Context(), strings.Join(args, ""), cmd.Flags().Changed("replication-factor"))
		},
	}
	alter.Flags().Int16Var(&f.replication, "replication-factor", -1,
		"new number of replicas; the command waits while the copies make progress, or for an explicit --timeout at most")
	alter.Flags().BoolVar(&f.all, "all", false, "change the replication factor of every topic")
	alter.Flags().BoolVar(&f.noWait, "no-wait", false, "return once the copying of replicas has started")
	alter.Flags().StringVar(&f.rate, "rate", "",
		"the most `BYTES` a second, such as 20MiB, that each broker copies for the new replicas; 0 lifts the limit of running copies (default: no limit)")
	alter.Flags().Int32Var(&f.partitions, "partitions", -1, "new number of partitions; it can only grow")
	alter.Flags().StringArrayVar(&f.configs, "config", nil, configFlagHelp)
	alter.Flags().StringArrayVar(&f.delete, "delete-config", nil, "reset this `KEY` to its default; repeatable")
	alter.Flags().BoolVar(&f.yes, "yes", false, ops.YesFlagHelp)
	del := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a topic and its objects in the tier",
		Args:  usage.ExactArgs(1, "one topic name"),
		Long:  deleteHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.forever = !cmd.Flags().Changed("timeout")
			return f.remove(cmd.Context(), args[0])
		},
	}
	del.Flags().BoolVar(&f.wait, "wait", false,
		"wait until the topic's objects are deleted too; only an explicit --timeout limits the wait")
	alter.Flags().BoolVar(&f.force, "force", false,
		"add partitions to the topic of groups or of transactions, or end its compaction")
	del.Flags().BoolVar(&f.force, "force", false, "delete even "+cluster.TransactionsTopic)
	cmd.AddCommand(create, list, describe, alter, newReassignCommand(c), newTrimCommand(c), newRestoreCommand(c), del)
	return cmd
}

func (f *topicFlags) create(ctx context.Context, name string) error {
	r, err := ops.Create(ctx, f.Flags, name, f.partitions, f.replication, f.configs)
	if f.ifNotExists && errors.Is(err, kerr.TopicAlreadyExists) {
		return f.Print(map[string]any{"topic": name, "created": false}, "topic "+name+" already exists")
	}
	if err != nil {
		return err
	}
	for _, reading := range ops.UnitReadings(f.configs) {
		f.Notef("%s", reading)
	}
	if gap := ops.BackupWarning(r, f.Command); gap != "" {
		defer f.Notef("warning: %s", gap)
	}
	line := fmt.Sprintf("created topic %s with %s", name, output.Pluralize(int64(r.NumPartitions), "partition"))
	if r.ReplicationFactor > 1 {
		line += fmt.Sprintf(" and replication factor %d", r.ReplicationFactor)
	}
	return f.Print(map[string]any{
		"topic":             name,
		"created":           true,
		"id":                ops.IDText(r.ID),
		"partitions":        r.NumPartitions,
		"replicationFactor": r.ReplicationFactor,
	}, line)
}

func (f *topicFlags) alter(ctx context.Context, name string, changeReplication bool) error {
	settings := f.partitions >= 0 || len(f.configs)+len(f.delete) > 0
	rate, err := usage.ParseRate(cmp.Or(f.rate, "0"))
	switch {
	case err != nil:
		return err
	case f.rate != "" && !changeReplication:
		return usage.Errorf("--rate goes with --replication-factor")
	case !settings && !changeReplication:
		return usage.Errorf("nothing to change: give --partitions, --replication-factor, --config or --delete-config")
	case changeReplication && f.replication < 1:
		return usage.Errorf("--replication-factor %d: want 1 or more", f.replication)
	case settings && f.all:
		return usage.Errorf("--all goes with --replication-factor alone; name a topic for other changes")
	case settings:
		if err := f.alterSettings(ctx, name); err != nil {
			return err
		}
	}
	if changeReplication {
		return f.alterReplication(ctx, name, rate)
	}
	return f.Print(map[string]any{"topic": name}, "altered topic "+name)
}

func (f *topicFlags) alterSettings(ctx context.Context, name string) error {
	change := ops.Change{Partitions: f.partitions, Set: f.configs, Reset: f.delete, Force: f.force}
	shortening, err := ops.PreviewShortening(ctx, f.Flags, name, change)
	if err != nil {
		return err
	}
	shortening.Losses = append(shortening.Losses, ops.GroupWarnings(ctx, f.Flags, name, change)...)
	wait := !f.yes && progress.TerminalColumns(os.Stderr) > 0
	if err := shortening.Announce(ctx, f.Flags, "topic "+name, wait); err != nil {
		return err
	}
	return ops.Alter(ctx, f.Flags, name, change)
}

// withWaitTimeout returns a context for waiting on background work. It has a deadline only if the user gave --timeout.
func (f *topicFlags) withWaitTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.forever {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, f.Timeout)
}
