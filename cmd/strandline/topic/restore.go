package topic

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/configfile"
	"strandline/admin/output"
	"strandline/admin/restore"
	"strandline/admin/usage"
	"strandline/internal/quantity"
	"strandline/metadata/config"
	"strandline/tiering/recovery"
)

const restoreHelp = `Copy the records that a tiered topic had at an earlier time from the object store
to a new topic. The time must lie within remote.recovery.window.ms. Unless that key
is set, the store keeps earlier states only from a trim or a lowered retention on.
NAME may be a topic id, or a topic that was deleted since.

Without --as-of, the command lists when the log start moved. Without --execute, it
shows which offsets return and which cannot. Times are written as 2026-12-30T09:00Z,
with a zone, as a date, which means 00:00 UTC, or as @unix-ms. --as-of now copies
all that the topic has uploaded.

All that was uploaded by --as-of returns, whatever its timestamps. Later uploads follow,
as they were before any compaction, up to each partition's first record with a later
timestamp. The plan lists those offsets apart, because replays and Kafka Streams write
old timestamps. --uploaded-only leaves them out. --until refers to uploads alone.

Every committed record keeps its partition, order, key, value, headers and
timestamp, and gets a new offset. The new topic has the old one's partitions and
cleanup policy, unlimited retention, CreateTime, and the widest limits on sizes and
timestamps. An existing target must never have had a record, and needs settings
that fit. A write is retried for two minutes, or for an explicit --timeout. A run
that fails or is interrupted leaves the target incomplete: delete it, and start again.

The store's URL, endpoint, region and path style come from the cluster, which needs
DescribeConfigs on it. --set overrides them. The credentials are yours: the cloud's
default chain, or STRANDLINE_REMOTE_STORE_ACCESS_KEY_ID and
STRANDLINE_REMOTE_STORE_SECRET_ACCESS_KEY. The target needs Create and Write, or
DescribeConfigs and Write if it exists. The command opens no port and writes no file.

A target is refused if someone may read it who may not read NAME. Without Describe on
the cluster, the command judges by the ACLs in the store's latest snapshot.

It exits with 1, also without --execute, if the target is refused, the plan names
losses, or there is nothing to restore. In JSON, a range of offsets excludes its "to".`

// defaultWriteTimeout outlasts a failover. It is Kafka's default delivery.timeout.ms.
const defaultWriteTimeout = 2 * time.Minute

type restoreFlags struct {
	*client.Flags
	request       restore.Request
	asOf, until   string
	sets, configs []string
	execute       bool
}

func newRestoreCommand(c *client.Flags) *cobra.Command {
	f := &restoreFlags{Flags: c}
	cmd := &cobra.Command{
		Use:   "restore NAME",
		Short: "Copy deleted records from the object store to a new topic (a dry run without --execute)",
		Long:  restoreHelp,
		Example: "  strandline topic restore orders\n" +
			"  strandline topic restore orders --as-of 2026-12-30T09:00Z --to orders-restored --execute",
		Args: usage.ExactArgs(1, "one topic name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.request.Topic = args[0]
			f.request.WriteTimeout = c.Timeout
			if !cmd.Flags().Changed("timeout") {
				f.request.WriteTimeout = max(c.Timeout, defaultWriteTimeout)
			}
			if err := f.parseTimes(cmd.Flags().Changed); err != nil {
				return err
			}
			if err := f.parseSettings(); err != nil {
				return err
			}
			return f.run(cmd.Context())
		},
	}
	fl := cmd.Flags()
	fl.StringVar(&f.asOf, "as-of", "", "take the records that the topic had at this `TIME`, just before the mistake")
	fl.StringVar(&f.until, "until", "", "add the records uploaded up to this `TIME`, or now; not for a compacted topic")
	fl.BoolVar(&f.request.UploadedOnly, "uploaded-only", false,
		"choose records only by the time of their upload, and none by their timestamps")
	fl.StringVar(&f.request.Target, "to", "", "`NAME` of the new topic")
	fl.BoolVar(&f.execute, "execute", false, "create the new topic and write the records")
	fl.BoolVar(&f.request.AcceptLoss, "accept-loss", false,
		"go on without what the plan names as lost, and skip records that cannot be decoded or lack a required key")
	fl.Int16Var(&f.request.Replication, "replication-factor", -1,
		"number of replicas of the new topic (-1: the cluster's default)")
	fl.StringArrayVar(&f.configs, "config", nil, "setting of the new topic as `KEY=VALUE`; repeatable")
	fl.StringArrayVar(&f.sets, "set", nil,
		"store setting as `KEY=VALUE`, such as remote.store.url, .endpoint, .region or .path.style; repeatable")
	return cmd
}

func (f *restoreFlags) parseTimes(given func(flag string) bool) (err error) {
	r := &f.request
	if !given("as-of") {
		if f.execute || given("until") {
			return usage.Errorf("--execute and --until need --as-of; without all three, the command lists the times")
		}
		if r.UploadedOnly {
			return usage.Errorf("--uploaded-only needs --as-of")
		}
		return nil
	}
	if r.AsOfMs, err = recovery.ParseAsOf(f.asOf); err != nil {
		return usage.Errorf("--as-of %s: %w", output.ShellQuote(f.asOf), err)
	}
	r.AsOfNow = quantity.IsNow(f.asOf)
	switch {
	case r.AsOfMs > time.Now().UnixMilli():
		return usage.Errorf("--as-of %s is in the future; check its zone, or leave it out to list the times", f.asOf)
	case quantity.IsNow(f.until):
		r.UntilMs = restore.UntilNow
	case given("until"):
		if r.UntilMs, err = recovery.ParseAsOf(f.until); err != nil {
			return usage.Errorf("--until %s: %w", output.ShellQuote(f.until), err)
		}
		if r.UntilMs < r.AsOfMs {
			return usage.Errorf("--until %s is before --as-of", f.until)
		}
	}
	return nil
}

func (f *restoreFlags) parseSettings() error {
	if f.execute && f.request.Target == "" {
		return usage.Errorf("--execute needs --to with the name of the new topic")
	}
	for _, pair := range f.sets {
		key, _, _ := strings.Cut(pair, "=")
		if _, known := config.BrokerKey(key); !known || !strings.HasPrefix(key, "remote.store.") {
			return usage.Errorf("--set %s: want a key of the store, such as remote.store.url", output.ShellQuote(key))
		}
	}
	f.request.Configs = map[string]string{}
	for _, pair := range f.configs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return usage.Errorf("--config %s: want KEY=VALUE", output.ShellQuote(pair))
		}
		value, err := usage.ConfigValue(key, value)
		if err != nil {
			return err
		}
		f.request.Configs[key] = value
	}
	return usage.CheckConfigsAgree(f.configs)
}

func (f *restoreFlags) run(ctx context.Context) error {
	source, err := restore.Open(ctx, f.Flags, configfile.Sources{Environ: storeVariables(), Sets: f.sets})
	if err != nil {
		return err
	}
	defer source.Close()
	if f.request.AsOfMs == 0 {
		return f.listDeletions(ctx, source)
	}
	done := f.NoteIfSlow("the store's manifests")
	plan, err := source.Plan(ctx, f.request)
	done()
	if err != nil {
		return err
	}
	if f.JSON() {
		result, err := f.checkAndExecute(ctx, source, plan)
		return errors.Join(err, output.PrintJSON([]restoreReport{{plan, result, f.execute && err == nil}}))
	}
	if err := printRestorePlan(plan); err != nil {
		return err
	}
	result, err := f.checkAndExecute(ctx, source, plan)
	switch {
	case errors.Is(err, restore.ErrNothingToRestore):
		return errors.Join(err, f.listDeletions(ctx, source))
	case err != nil:
		return err
	case f.execute:
		fmt.Fprintf(output.Stdout, "restored %s to topic %s\n", output.Pluralize(result.Records, "record"), plan.Target)
	default:
		fmt.Fprintln(output.Stdout, "nothing is changed until --to and --execute are given")
	}
	return nil
}

// storeVariables leaves out a broker's other variables, which may be valid only together with its files.
func storeVariables() (variables []string) {
	for _, v := range os.Environ() {
		if strings.HasPrefix(v, "STRANDLINE_REMOTE_STORE_") || !strings.HasPrefix(v, "STRANDLINE_") {
			variables = append(variables, v)
		}
	}
	return variables
}

func (f *restoreFlags) checkAndExecute(
	ctx context.Context, source *restore.Source, plan *restore.Plan,
) (restore.Result, error) {
	if err := plan.Refusal(); err != nil || plan.Target == "" {
		return restore.Result{}, err
	}
	target, err := source.CheckTarget(ctx, plan)
	if err != nil {
		return restore.Result{}, err
	}
	if target.Exists && (len(f.configs) > 0 || f.request.Replication != -1) {
		f.Notef("warning: topic %s exists, and keeps its settings and replicas", plan.Target)
	}
	if !f.execute {
		return restore.Result{}, nil
	}
	advance, stop := f.showProgress(plan.Bytes)
	result, err := source.Execute(ctx, plan, target, advance)
	stop()
	if result.Skipped > 0 {
		f.Notef("warning: skipped %s without a key or with unreadable data", output.Pluralize(result.Skipped, "record"))
	}
	return result, err
}
