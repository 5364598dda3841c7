package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/progress"
	"strandline/admin/topic"
	"strandline/admin/usage"
	"strandline/metadata/config"
)

const configHelp = `Show and change broker keys at run time.

A value for one broker (--node) wins over a value for the cluster. Both win over the
server's configuration, and survive restarts. Listing needs DescribeConfigs on the
cluster, and a change needs AlterConfigs.

Setting a key for the cluster names the running brokers whose own value wins. A change
that shortens retention prints the old and new values, and a warning. If standard error
is a terminal, the command first waits ten seconds, so that Ctrl-C can cancel it.`

// readOnlyAdvice follows the names of keys that cannot change at run time.
const readOnlyAdvice = " can change only in the server's configuration: edit the file and restart"

// configFlags holds what the commands of `cluster config` share.
type configFlags struct {
	*client.Flags
	node int32
	yes  bool
}

func newConfigCommand(c *client.Flags) *cobra.Command {
	f := &configFlags{Flags: c}
	cmd := usage.AsCommandGroup(&cobra.Command{
		Use:   "config",
		Short: "Show and change broker keys at run time",
		Long:  configHelp,
	})
	set := &cobra.Command{
		Use:   "set KEY=VALUE...",
		Short: "Set broker keys for the cluster or one broker",
		Example: "  strandline cluster config set remote.recovery.window.ms=24h\n" +
			"  strandline cluster config set 'cordoned.log.dirs=*' --node 4",
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error { return f.alter(cmd, kadm.SetConfig, args) },
	}
	unset := &cobra.Command{
		Use:   "unset KEY...",
		Short: "Remove values that were set at run time, for the cluster or one broker",
		Args:  cobra.ArbitraryArgs,
		RunE:  func(cmd *cobra.Command, args []string) error { return f.alter(cmd, kadm.DeleteConfig, args) },
	}
	set.Flags().BoolVar(&f.yes, "yes", false, topic.YesFlagHelp)
	unset.Flags().BoolVar(&f.yes, "yes", false, topic.YesFlagHelp)
	for _, sub := range []*cobra.Command{newConfigList(f), set, unset} {
		sub.Flags().Int32Var(&f.node, "node", 0, "only the broker with this `ID` (default: the cluster)")
		cmd.AddCommand(sub)
	}
	return cmd
}

// brokers returns the broker that --node names, or else all that run.
func (f *configFlags) brokers(ctx context.Context, cmd *cobra.Command, adm *kadm.Client) ([]int32, error) {
	meta, err := adm.BrokerMetadata(ctx)
	running := meta.Brokers.NodeIDs()
	switch {
	case err != nil || !cmd.Flags().Changed("node"):
		return running, err
	case !slices.Contains(running, f.node):
		return nil, fmt.Errorf("node %d is not a running broker; see `strandline cluster status`", f.node)
	}
	return []int32{f.node}, nil
}

// parseConfigChanges reads the arguments of set or unset. Its errors repeat no value, which may be a secret.
func parseConfigChanges(op kadm.IncrementalOp, args []string) (changes []kadm.AlterConfig, _ error) {
	form := "KEY"
	if op == kadm.SetConfig {
		form = "KEY=VALUE"
	}
	if len(args) == 0 {
		return nil, usage.Errorf("want at least one %s", form)
	}
	for i, arg := range args {
		key, value, hasValue := strings.Cut(arg, "=")
		if key == "" || hasValue != (op == kadm.SetConfig) {
			return nil, usage.Errorf("argument %d: want %s", i+1, form)
		}
		change := kadm.AlterConfig{Op: op, Name: key}
		if hasValue {
			plain, err := usage.ConfigValue(key, value)
			if err != nil {
				return nil, err
			}
			change.Value = &plain
		}
		changes = append(changes, change)
	}
	return changes, nil
}

func (f *configFlags) alter(cmd *cobra.Command, op kadm.IncrementalOp, args []string) error {
	changes, err := parseConfigChanges(op, args)
	if err != nil {
		return err
	}
	preview, err := f.preview(cmd, changes)
	if err != nil {
		return err
	}
	wait := !f.yes && progress.TerminalColumns(os.Stderr) > 0
	if err := preview.shortening.Announce(cmd.Context(), f.Flags, "default for topics", wait); err != nil {
		return err
	}
	err = f.WithAdmin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
		return f.send(ctx, cmd, adm, adm.AlterBrokerConfigs, changes)
	})
	if err != nil {
		return err
	}
	var keys []string
	for _, change := range changes {
		keys = append(keys, change.Name)
		if caveat := caveatOf(change); caveat != "" {
			f.Notef("warning: %s", caveat)
		}
	}
	for _, warning := range preview.warnings() {
		f.Notef("warning: %s", warning)
	}
	result := map[string]any{"keys": keys}
	scope := "the cluster"
	if cmd.Flags().Changed("node") {
		result["node"] = f.node
		scope = fmt.Sprint("node ", f.node)
	}
	return f.Print(result, fmt.Sprintf("%s %s for %s", cmd.Name(), strings.Join(keys, ", "), scope))
}

// alterCall is kadm's method that applies, or only validates, a change.
type alterCall func(context.Context, []kadm.AlterConfig, ...int32) (kadm.AlterConfigsResponses, error)

func (f *configFlags) send(
	ctx context.Context, cmd *cobra.Command, adm *kadm.Client, call alterCall, changes []kadm.AlterConfig,
) error {
	brokers, err := f.brokers(ctx, cmd, adm)
	if err != nil {
		return err
	}
	for _, change := range changes {
		if err := checkKeyExists(ctx, adm, brokers, change.Name); err != nil {
			return err
		}
	}
	if !cmd.Flags().Changed("node") {
		brokers = nil // kadm then changes the cluster's default
	}
	results, err := call(ctx, changes, brokers...)
	for _, r := range results {
		if r.Err != nil {
			return withBrokerMessage(r.Err, r.ErrMessage+restartHint(r.Err, changes))
		}
	}
	return client.FirstBrokerError(err)
}

// restartHint adds the remedy to the broker's refusal of keys that cannot change at run time, which has Kafka's words.
// It returns "" for any other refusal.
func restartHint(refusal error, changes []kadm.AlterConfig) string {
	var keys []string
	for _, change := range changes {
		k, known := config.OverrideKey(change.Name)
		if known && k.Dynamic == config.ReadOnly && change.Op == kadm.SetConfig {
			keys = append(keys, change.Name)
		}
	}
	if len(keys) == 0 || !errors.Is(refusal, kerr.InvalidRequest) {
		return ""
	}
	return "; " + strings.Join(keys, ", ") + readOnlyAdvice
}

// checkKeyExists refuses a key that neither this build nor the brokers know. They would store it without effect.
func checkKeyExists(ctx context.Context, adm *kadm.Client, brokers []int32, key string) error {
	if _, known := config.OverrideKey(key); known {
		return nil
	}
	described, _ := adm.DescribeBrokerConfigs(ctx, brokers...) // without an answer, the key stays unknown
	if hasKey(mergeSettings(described), key) {
		return nil
	}
	return unknownKeyError(key)
}

func unknownKeyError(key string) error {
	near := config.NearestKey(key, config.BrokerScope)
	if k, ok := config.TopicKey(key); ok && len(k.Synonyms) > 0 {
		near = k.Synonyms[0]
	}
	hint := "; `strandline cluster config list` shows the keys"
	if near != "" && near != key {
		hint = " (did you mean " + near + "?)"
	}
	return client.KafkaErrorf(kerr.InvalidConfig, "the brokers have no key %s%s", output.SafeName(key), hint)
}

// caveatOf says what an operator may not expect of an accepted change, or returns "".
func caveatOf(change kadm.AlterConfig) string {
	switch k, known := config.OverrideKey(change.Name); {
	case !known:
	case k.Dynamic == config.ReadOnly:
		return k.Name + readOnlyAdvice
	case k.NextStart:
		return k.Name + " changes when a broker restarts"
	case k.Name == config.RecoveryWindowKey && change.Op != kadm.SetConfig:
		return "the longest window in the brokers' files applies again, by default 24 hours for a bucket and 0 for a folder; a shorter one erases earlier deletions for good"
	case change.Op != kadm.SetConfig:
	case k.Effect != config.Effective:
		return k.Name + " has no effect: " + k.Reason
	case k.Name == config.RecoveryWindowKey && *change.Value != "0":
		return "the window delays erasure: deleted and replaced records stay in the store for that long, which can multiply the size of topics that are compacted or have a short retention"
	}
	return ""
}
