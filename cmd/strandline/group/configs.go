package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/metadata/config"
)

// setting is one output row of `group configs`.
type setting struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
	Own   bool    `json:"own"` // set on the group itself, not a default
}

func readSettings(ctx context.Context, conn *client.Connection, group string) (all []setting, _ error) {
	configs, err := conn.GroupConfigs(ctx, group)
	for _, c := range configs {
		all = append(all, setting{c.Name, c.Value, c.Source == kmsg.ConfigSourceGroupConfig})
	}
	slices.SortFunc(all, func(a, b setting) int { return cmp.Compare(a.Key, b.Key) })
	return all, err
}

func newGroupConfigs(c *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "configs GROUP",
		Short: "Show a group's settings",
		Args:  requireOneGroupArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			var all []setting
			err := c.WithConn(cmd.Context(), func(ctx context.Context, conn *client.Connection) (err error) {
				all, err = readSettings(ctx, conn, args[0])
				return err
			})
			if err != nil || c.JSON() {
				return cmp.Or(err, output.PrintJSON(all))
			}
			w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
			fmt.Fprintln(w, "key\tvalue\tsource")
			for _, s := range all {
				source := "default"
				if s.Own {
					source = "group"
				}
				fmt.Fprintf(w, "%s\t%s\t%s\n", s.Key, safeTextOrDash(s.Value), source)
			}
			return w.Flush()
		},
	}
}

const alterHelp = `Change the settings of a group, which need not exist yet. Running members keep
working. ` + "`group configs`" + ` lists the keys with their values.

  strandline group alter workers --config share.delivery.count.limit=3 \
    --config share.retry.backoff.ms=1000
  strandline group alter workers --delete-config share.retry.backoff.ms`

func newGroupAlter(c *client.Flags) *cobra.Command {
	var set, reset []string
	cmd := &cobra.Command{
		Use:   "alter GROUP",
		Short: "Change a group's settings",
		Long:  alterHelp,
		Args:  requireOneGroupArg,
		RunE: func(cmd *cobra.Command, args []string) error {
			var changes []kmsg.IncrementalAlterConfigsRequestResourceConfig
			for _, pair := range set {
				key, value, ok := strings.Cut(pair, "=")
				if !ok || key == "" {
					return usage.Errorf("--config %s: want k=v", pair)
				}
				value, err := usage.ConfigValue(key, value)
				if err != nil {
					return err
				}
				changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{
					Name:  key,
					Op:    kmsg.IncrementalAlterConfigOpSet,
					Value: &value,
				})
			}
			for _, key := range reset {
				changes = append(changes, kmsg.IncrementalAlterConfigsRequestResourceConfig{
					Name: key,
					Op:   kmsg.IncrementalAlterConfigOpDelete,
				})
			}
			if len(changes) == 0 {
				return usage.Errorf("nothing to change: give --config or --delete-config")
			}
			if err := c.WithConn(cmd.Context(), func(ctx context.Context, conn *client.Connection) error {
				return alterGroupConfigs(ctx, conn, args[0], changes)
			}); err != nil {
				return err
			}
			warnOfIneffectiveSettings(cmd.Context(), c, args[0], changes)
			return c.Print(map[string]any{"group": args[0]}, "altered group "+output.SafeName(args[0]))
		},
	}
	cmd.Flags().StringArrayVar(&set, "config", nil, "set a key, as `KEY=VALUE`; repeatable")
	cmd.Flags().StringArrayVar(&reset, "delete-config", nil, "give a `KEY` its default again; repeatable")
	return cmd
}

func alterGroupConfigs(
	ctx context.Context,
	conn *client.Connection,
	group string,
	changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) error {
	// Validate the keys here: brokers accept the deletion of an unknown key, so a typo would silently leave the setting
	// in place.
	settings, err := readSettings(ctx, conn, group)
	if err != nil {
		return err
	}
	var keys []string
	for _, s := range settings {
		keys = append(keys, s.Key)
	}
	for _, c := range changes {
		if _, ours := config.GroupKey(c.Name); !ours && !slices.Contains(keys, c.Name) {
			hint := "; `strandline group configs " + output.ShellQuote(group) + "` lists the keys"
			if near := config.NearestOf(c.Name, keys); near != "" {
				hint = " (did you mean " + near + "?)"
			}
			return client.KafkaErrorf(kerr.InvalidConfig, "groups have no key %s%s", output.SafeName(c.Name), hint)
		}
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group,
		Configs:      changes,
	}}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		err = errors.Join(err, client.ResponseError(r.ErrorCode, r.ErrorMessage))
	}
	return err
}

// warnOfIneffectiveSettings warns about new group settings that will not have the expected effect. It ignores lookup
// errors, because the settings have already been applied.
func warnOfIneffectiveSettings(
	ctx context.Context, c *client.Flags, group string, changes []kmsg.IncrementalAlterConfigsRequestResourceConfig,
) {
	_ = c.WithConn(ctx, func(ctx context.Context, conn *client.Connection) error {
		for _, change := range changes {
			switch {
			case change.Value == nil || *change.Value == "":
			case change.Name == "errors.deadletterqueue.topic.name":
				if fault := deadLetterTopicProblem(ctx, conn.Admin(), *change.Value); fault != "" {
					c.Notef("warning: dead letters will wait, because %s", fault)
				}
			case change.Name == "share.auto.offset.reset":
				starts := conn.FetchShareStartOffsets(ctx, group)[group].Fetched.Sorted()
				if slices.ContainsFunc(starts, func(o kadm.OffsetResponse) bool { return o.Err == nil && o.At >= 0 }) {
					c.Notef(
						"warning: share.auto.offset.reset applies only to new queues; `strandline group reset-offsets` moves those that group %s already has",
						output.SafeName(group),
					)
				}
			}
		}
		return nil
	})
}

// deadLetterTopicProblem says why a topic cannot take dead letters, or returns "".
func deadLetterTopicProblem(ctx context.Context, adm *kadm.Client, topic string) string {
	const enableKey, prefixKey = "errors.deadletterqueue.group.enable", "errors.deadletterqueue.topic.name.prefix"
	var broker kadm.ResourceConfigs
	if m, err := adm.BrokerMetadata(ctx); err == nil && len(m.Brokers) > 0 {
		broker, _ = adm.DescribeBrokerConfigs(ctx, m.Brokers[0].NodeID)
	}
	if prefix := configValue(broker, prefixKey); !strings.HasPrefix(topic, prefix) {
		return fmt.Sprintf("the name of topic %s must begin with %q (%s)", output.SafeName(topic), prefix, prefixKey)
	}
	configs, _ := adm.DescribeTopicConfigs(ctx, topic)
	switch {
	case len(configs) == 1 && errors.Is(configs[0].Err, kerr.UnknownTopicOrPartition) &&
		configValue(broker, "errors.deadletterqueue.auto.create.topics.enable") != "true":
		return fmt.Sprintf("topic %s does not exist; run `strandline topic create %s --config %s=true`",
			output.SafeName(topic), output.ShellQuote(topic), enableKey)
	case strings.EqualFold(configValue(configs, enableKey), "false"):
		return fmt.Sprintf("topic %s lacks a setting; run `strandline topic alter %s --config %s=true`",
			output.SafeName(topic), output.ShellQuote(topic), enableKey)
	}
	return ""
}

// configValue returns the value of a key, or "" if the answer lacks it.
func configValue(resources kadm.ResourceConfigs, key string) string {
	for _, r := range resources {
		for _, c := range r.Configs {
			if c.Key == key {
				return c.MaybeValue()
			}
		}
	}
	return ""
}
