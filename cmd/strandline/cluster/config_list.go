package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/metadata/config"
)

const configListHelp = `Show the keys of the running brokers, or only the named keys, with their sources:

  node     set at run time for one broker
  cluster  set at run time for all brokers
  file     the server's configuration: its files, variables and --set
  default  set nowhere

A key has several lines if the brokers differ. Secrets are hidden.`

const defaultSource = "default"

var sourceNames = map[config.Source]string{
	config.SourceDynamicBroker: "node",
	config.SourceDynamicAll:    "cluster",
	config.SourceStatic:        "file",
}

// setting is one line of `cluster config list`.
type setting struct {
	Key       string  `json:"key"`
	Value     *string `json:"value"`
	Source    string  `json:"source"`
	Sensitive bool    `json:"sensitive,omitempty"`
	Nodes     []int32 `json:"nodes"`
}

func newConfigList(f *configFlags) *cobra.Command {
	var changed bool
	cmd := &cobra.Command{
		Use:   "list [KEY...]",
		Short: "Show the brokers' keys with their values and sources",
		Long:  configListHelp,
		Args:  cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, keys []string) error {
			settings, err := f.readSettings(cmd)
			if err != nil {
				return err
			}
			for _, key := range keys {
				if !hasKey(settings, key) {
					return unknownKeyError(key)
				}
			}
			return f.printSettings(slices.DeleteFunc(settings, func(s setting) bool {
				return (changed && s.Source == defaultSource) || (len(keys) > 0 && !slices.Contains(keys, s.Key))
			}))
		},
	}
	cmd.Flags().BoolVar(&changed, "changed", false, "leave out the defaults")
	return cmd
}

func (f *configFlags) readSettings(cmd *cobra.Command) (settings []setting, err error) {
	err = f.WithAdmin(cmd.Context(), func(ctx context.Context, adm *kadm.Client) error {
		brokers, err := f.brokers(ctx, cmd, adm)
		if err != nil {
			return err
		}
		described, err := adm.DescribeBrokerConfigs(ctx, brokers...)
		for _, r := range described {
			if r.Err != nil {
				return withBrokerMessage(r.Err, r.ErrMessage)
			}
		}
		settings = mergeSettings(described)
		return client.FirstBrokerError(err)
	})
	return settings, err
}

// withBrokerMessage gives a Kafka error the broker's own description, if there is one.
func withBrokerMessage(err error, message string) error {
	if k, ok := errors.AsType[*kerr.Error](err); ok && message != "" {
		return &client.KafkaError{Kafka: k, Sentence: message}
	}
	return err
}

// mergeSettings gives the brokers that agree on a key's value and source one line. It sorts by key and first broker.
func mergeSettings(brokers kadm.ResourceConfigs) (settings []setting) {
	type identity struct{ key, value, source string }
	lines := map[identity]*setting{}
	for _, broker := range brokers {
		node, _ := strconv.ParseInt(broker.Name, 10, 32) // the response repeats the id from the request
		for _, c := range broker.Configs {
			id := identity{c.Key, c.MaybeValue(), cmp.Or(sourceNames[config.Source(c.Source)], defaultSource)}
			if lines[id] == nil {
				lines[id] = &setting{Key: c.Key, Value: c.Value, Source: id.source, Sensitive: c.Sensitive}
			}
			lines[id].Nodes = append(lines[id].Nodes, int32(node))
		}
	}
	for _, line := range lines {
		slices.Sort(line.Nodes)
		settings = append(settings, *line)
	}
	slices.SortFunc(settings, func(a, b setting) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), slices.Compare(a.Nodes, b.Nodes))
	})
	return settings
}

func hasKey(settings []setting, key string) bool {
	return slices.ContainsFunc(settings, func(s setting) bool { return s.Key == key })
}

func (f *configFlags) printSettings(settings []setting) error {
	if f.JSON() {
		return output.PrintJSON(settings)
	}
	w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
	// The values are not a column of w, because one long value would widen every line.
	const line = "%s\t%-20s  %-7s  %s\n"
	fmt.Fprintf(w, line, "key", "value", "source", "nodes")
	for _, s := range settings {
		value := "-"
		if s.Value != nil && *s.Value != "" {
			value = output.SafeName(*s.Value)
		} else if s.Sensitive && s.Source != defaultSource {
			value = "[hidden]"
		}
		fmt.Fprintf(w, line, output.SafeName(s.Key), value, s.Source, output.IDList(s.Nodes))
	}
	return w.Flush()
}
