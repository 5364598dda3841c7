package group

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/textfile"
)

// groupStates and groupTypes are those of Apache Kafka 4.4, as its tools write
// them.
var (
	groupStates = []string{
		"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady",
	}
	groupTypes = []string{"classic", "consumer", "share", "streams"}
)

// maxUncommittedNotes is how many groups get a note about their partitions without a committed offset.
const maxUncommittedNotes = 10

type groupListFlags struct {
	*client.Flags
	states, types []string
	topic         string
	rebalanced    bool
}

func newGroupList(c *client.Flags) *cobra.Command {
	f := &groupListFlags{Flags: c}
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the groups with their type, state and lag",
		Args:  usage.ExactArgs(0, "no argument"),
		Long: "List the groups with their type, state and lag.\n\n" +
			"A group whose lag is denied or unavailable is still listed, and the exit code is 0. Each step of\n" +
			"the lag waits for at most a sixth of --timeout. If a coordinator cannot list its groups, the\n" +
			"command prints the others and exits with 1.\n\n" +
			"In JSON, here and in group describe, lagError and error give the reason. uncommitted has the\n" +
			"topic, partitions and records without a committed offset; totalLag does not count them.",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("topic") && (f.topic == "" || f.rebalanced) {
				return usage.Errorf("--topic wants a topic's name, and does not go with --rebalanced")
			}
			return f.run(cmd.Context())
		},
	}
	cmd.Flags().StringSliceVar(&f.states, "state", nil,
		"groups in this state only ("+strings.Join(groupStates, ", ")+"); comma-separated or repeated")
	cmd.Flags().StringSliceVar(&f.types, "type", nil,
		"groups of this type only ("+strings.Join(groupTypes, ", ")+"); comma-separated or repeated")
	cmd.Flags().StringVar(&f.topic, "topic", "",
		"only groups that have offsets or assignments in this `TOPIC`, with their lag in it")
	cmd.Flags().BoolVar(&f.rebalanced, "rebalanced", false,
		"only groups that rebalanced in the last hour, most often first, with the reason instead of the lag")
	return cmd
}

// listedGroup is one output row of `group list`.
type listedGroup struct {
	Group        string `json:"group"`
	Type         string `json:"type"`
	ProtocolType string `json:"protocolType"`
	State        string `json:"state"`
	Coordinator  int32  `json:"coordinator"`
	// TotalLag sums the partitions with a known lag. LagError says why a lag is unknown.
	TotalLag output.OptionalInt `json:"totalLag"`
	LagError string             `json:"lagError,omitempty"`
	// Uncommitted lists the partitions without a committed offset, which TotalLag omits.
	Uncommitted []ops.UncommittedPartitions `json:"uncommitted,omitempty"`
	// BeyondEnd counts the partitions in which the group has committed beyond the log's end.
	BeyondEnd int `json:"partitionsBeyondEnd,omitempty"`
	leftOut   string
}

func (f *groupListFlags) run(ctx context.Context) error {
	states, err := usage.MatchChoices("--state", f.states, groupStates)
	if err != nil {
		return err
	}
	types, err := usage.MatchChoices("--type", f.types, groupTypes)
	if err != nil {
		return err
	}
	filter := ops.Filter{Types: types, States: states, Topic: f.topic}
	if f.rebalanced {
		return f.listRebalanced(ctx, filter)
	}
	if f.topic != "" { // a misspelt topic would seem to have no readers
		if _, err := f.FindTopic(ctx, f.topic); err != nil {
			return err
		}
	}
	groups, failed := listGroupsWithDetails(ctx, f.Flags, filter,
		func(ctx context.Context, conn *client.Connection, listed []ops.Group) []ops.Group {
			_ = ops.AddLag(ctx, conn, lagStepTimeout(f.Flags), listed) // errors are also recorded in each group
			return listed
		})
	if failed != nil && len(groups) == 0 {
		return failed
	}
	if f.topic != "" {
		groups = f.readersOfTopic(groups)
	}
	rows := []listedGroup{}
	for _, g := range groups {
		rows = append(rows, listedGroup{
			g.Group, g.Type, g.ProtocolType, g.State, g.Coordinator.ID, g.Lag(), g.LagProblem(), g.Uncommitted,
			g.BeyondEnd(), g.LeftOut(),
		})
	}
	if f.JSON() {
		return errors.Join(output.PrintJSON(rows), failed)
	}
	return errors.Join(f.print(rows), failed)
}

func (f *groupListFlags) readersOfTopic(groups []ops.Group) []ops.Group {
	readers, unknown := ops.ReadersOf(groups, f.topic)
	if len(unknown) > 0 {
		f.Notef(
			"warning: %s with unknown offsets may read %s too; for %s: %s",
			output.Pluralize(int64(len(unknown)), "group"),
			f.topic,
			output.SafeName(unknown[0].Group),
			unknown[0].LagProblem(),
		)
	}
	return readers
}

func (f *groupListFlags) print(rows []listedGroup) error {
	out := bufio.NewWriter(output.Verbatim)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "group\ttype\tprotocol\tstate\tcoordinator\tlag")
	var unknown, partial []listedGroup
	for _, g := range rows {
		lag := g.TotalLag.String()
		if g.LagError != "" {
			unknown = append(unknown, g)
			lag += "+"
			if !g.TotalLag.OK {
				lag = "unknown"
			}
		} else if g.leftOut != "" && g.TotalLag.OK {
			lag += "+"
		}
		if g.BeyondEnd > 0 {
			lag += " (beyond the end)"
		}
		if g.leftOut != "" {
			partial = append(partial, g)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%s\n", output.SafeName(g.Group), output.OrDash(g.Type),
			output.OrDash(output.SafeName(g.ProtocolType)), output.OrDash(g.State), g.Coordinator, lag)
	}
	err := cmp.Or(w.Flush(), out.Flush())
	if len(unknown) > 0 {
		f.Notef("the lag of %s is unknown or incomplete; for %s: %s",
			output.Pluralize(int64(len(unknown)), "group"), output.SafeName(unknown[0].Group), unknown[0].LagError)
	}
	if len(partial) > 0 {
		f.Notef("the lag of %s leaves out partitions without a committed offset:",
			output.Pluralize(int64(len(partial)), "group"))
	}
	for _, g := range partial[:min(len(partial), maxUncommittedNotes)] {
		f.Notef("  %s: %s", output.SafeName(g.Group), g.leftOut)
	}
	if more := len(partial) - maxUncommittedNotes; more > 0 {
		f.Notef("  %s; -o json lists all", textfile.AndMore(more))
	}
	return err
}

// listGroupsWithDetails lists the groups and passes them through addDetails. It retries during a coordinator failover.
// If a coordinator stays unavailable, it returns the groups of the other coordinators along with the error.
func listGroupsWithDetails(
	ctx context.Context,
	c *client.Flags,
	filter ops.Filter,
	addDetails func(context.Context, *client.Connection, []ops.Group) []ops.Group,
) (groups []ops.Group, err error) {
	var gap error
	err = c.WithGroupCoordinator(ctx, "", func(ctx context.Context, conn *client.Connection) error {
		listed, leaderless, err := ops.ListGroups(ctx, conn, filter)
		// Add details to a full list, or to the first partial list. Skipping later partial lists keeps retries fast.
		gap = leaderless
		if err == nil || len(groups) == 0 {
			groups = addDetails(ctx, conn, listed)
		}
		return err
	})
	if gap != nil {
		c.Notef("warning: %s", client.ExplainError(gap))
	}
	return groups, err
}
