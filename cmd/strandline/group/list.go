package group

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/cmd/strandline/client"
	"strandline/cmd/strandline/output"
	"strandline/cmd/strandline/usage"
)

// groupStates and groupTypes are those of Apache Kafka 4.4, as its tools write
// them.
var (
	groupStates = []string{"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"}
	groupTypes  = []string{"classic", "consumer", "share", "streams"}
)

type groupListFlags struct {
	*client.Flags
	states, types []string
}

func newGroupList(c *client.Flags) *cobra.Command {
	f := &groupListFlags{Flags: c}
	cmd := &cobra.Command{
		Use: "list", Short: "List the groups with their type and state", Args: usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context()) },
	}
	cmd.Flags().StringSliceVar(&f.states, "state", nil, "groups in this state only ("+strings.Join(groupStates, ", ")+"); comma-separated or repeated")
	cmd.Flags().StringSliceVar(&f.types, "type", nil, "groups of this type only ("+strings.Join(groupTypes, ", ")+"); comma-separated or repeated")
	return cmd
}

// listedGroup is one line of group list.
type listedGroup struct {
	Group        string `json:"group"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocolType"`
	State        string `json:"state"`
	Coordinator  int32  `json:"coordinator"`
}

func (f *groupListFlags) run(ctx context.Context) error {
	states, err := usage.OneOf("--state", f.states, groupStates)
	if err != nil {
		return err
	}
	types, err := usage.OneOf("--type", f.types, groupTypes)
	if err != nil {
		return err
	}
	return f.WithGroups(ctx, "", func(ctx context.Context, adm *kadm.Client) error {
		listed, err := adm.ListGroupsByType(ctx, types, states...)
		if err != nil {
			return fmt.Errorf("listing groups: %w", client.OfOneBroker(err))
		}
		groups := []listedGroup{}
		for _, g := range listed.Sorted() {
			// A broker that is too old to filter names them all.
			if len(states) == 0 || slices.Contains(states, g.State) {
				groups = append(groups, listedGroup{g.Group, g.GroupType, g.ProtocolType, g.State, g.Coordinator})
			}
		}
		if f.JSON() {
			return output.PrintJSON(groups)
		}
		w := tabwriter.NewWriter(os.Stdout, 0, 4, 2, ' ', 0)
		fmt.Fprintln(w, "group\ttype\tprotocol\tstate\tcoordinator")
		for _, g := range groups {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\n", output.Shown(g.Group), output.OrDash(g.Type), output.OrDash(output.Shown(g.ProtocolType)), output.OrDash(g.State), g.Coordinator)
		}
		return w.Flush()
	})
}
