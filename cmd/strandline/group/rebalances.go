package group

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"strandline/admin/client"
	ops "strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/report"
)

// rebalancedGroup is one output row of `group list --rebalanced`.
type rebalancedGroup struct {
	Group       string                  `json:"group"`
	Type        string                  `json:"type"`
	State       string                  `json:"state"`
	Coordinator int32                   `json:"coordinator"`
	Rebalances  *report.GroupRebalances `json:"rebalances"`
}

// listRebalanced prints the groups that have recent rebalances, those with the most first.
func (f *groupListFlags) listRebalanced(ctx context.Context, filter ops.Filter) error {
	groups, failed := listGroupsWithDetails(ctx, f.Flags, filter,
		func(ctx context.Context, conn *client.Connection, listed []ops.Group) []ops.Group {
			ops.AddRebalances(ctx, conn, lagStepTimeout(f.Flags), listed)
			return listed
		})
	if failed != nil && len(groups) == 0 {
		return failed
	}
	var rows []rebalancedGroup
	var unknown []ops.Group
	for _, g := range groups {
		if g.RebalancesErr != nil {
			unknown = append(unknown, g)
		} else if g.Rebalances.Count > 0 {
			rows = append(rows, rebalancedGroup{g.Group, g.Type, g.State, g.Coordinator.ID, g.Rebalances})
		}
	}
	slices.SortStableFunc(rows, func(a, b rebalancedGroup) int {
		return cmp.Compare(b.Rebalances.Count, a.Rebalances.Count)
	})
	if len(unknown) > 0 {
		f.Notef("the rebalances of %s are unknown; for %s: %s", output.Pluralize(int64(len(unknown)), "group"),
			output.SafeName(unknown[0].Group), client.ExplainError(unknown[0].RebalancesErr))
	}
	if f.JSON() {
		return errors.Join(output.PrintJSON(rows), failed)
	}
	return errors.Join(printRebalancedGroups(rows), failed)
}

func printRebalancedGroups(rows []rebalancedGroup) error {
	out := bufio.NewWriter(output.Verbatim)
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "group\ttype\tstate\trebalances\tlast rebalance")
	for _, g := range rows {
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\n", output.SafeName(g.Group), g.Type, g.State, g.Rebalances.Count,
			ops.CauseText(g.Rebalances.Last))
	}
	return cmp.Or(w.Flush(), out.Flush())
}

// printRebalances prints the lines about rebalances at the top of `group describe`. r may be nil.
func printRebalances(w io.Writer, r *report.GroupRebalances) {
	if r == nil {
		return
	}
	fmt.Fprintf(w, "rebalances\t%s\n", ops.RebalancesText(r))
	if r.Last != nil {
		fmt.Fprintf(w, "last rebalance\t%s\n", ops.CauseText(r.Last))
	}
	if r.LastDeparture != nil {
		fmt.Fprintf(w, "last departure\t%s\n", ops.CauseText(r.LastDeparture))
	}
}
