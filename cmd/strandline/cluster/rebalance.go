package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/cluster"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/usage"
	"strandline/internal/textfile"
)

func newRebalance(c *client.Flags) *cobra.Command {
	m, execute := &moveCommand{Flags: c}, false
	var by string
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Even out replicas and leaders over the brokers",
		Args:  usage.ExactArgs(0, "no argument"),
		Long: "Even out replicas and leaders over the brokers.\n\n" +
			"Without --execute, the command only prints what would move, how many bytes and why.\n" +
			"It first waits up to 15 s for a broker that is starting, and 3 s for a new one if nothing is to move.\n\n" +
			"The plan evens out each topic's replicas, the brokers' totals and the leaders, to within one where\n" +
			"the racks allow. Of equal choices, it moves the smaller partition. It leaves out partitions that are\n" +
			"offline or below min ISR, and brokers that are down, drained or cordoned. A running rebalance goes\n" +
			"on without a broker that has been down for 30 s. A move that does not fit on a disk is left out.\n\n" +
			byLoadHelp + waitHelp +
			"\nThe plan has moves and bytes. A move's reason is drain, racks, disk, traffic, topic, brokers or leaders.\n" +
			"In its estimate, busiestBrokerBytes divided by bytesPerSecond gives the seconds that the moves take.",
		Example: "  strandline cluster rebalance\n  strandline cluster rebalance --execute --rate 20MiB\n" +
			"  strandline cluster rebalance --by load\n  strandline cluster rebalance --cancel",
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch err := m.readFlags(cmd); {
			case err != nil:
				return err
			case by != "count" && by != "load":
				return usage.Errorf("--by %q: want count or load", by)
			case m.cancel && execute:
				return usage.Errorf("give --execute or --cancel, not both")
			case m.cancel:
				return m.cancelRebalance(cmd.Context())
			case by == "load":
				return m.rebalanceByLoad(cmd.Context(), execute)
			}
			return m.rebalance(cmd.Context(), execute)
		},
	}
	cmd.Flags().BoolVar(&execute, "execute", false, "carry the plan out")
	cmd.Flags().StringVar(&by, "by", "count", "what to even out: count or load")
	m.addFlags(cmd, "stop the rebalance and take its unfinished moves back")
	return cmd
}

// rebalanceResult is the JSON output of `cluster rebalance`.
type rebalanceResult struct {
	report.RebalancePlan
	Executed bool `json:"executed"`
	Complete bool `json:"complete"`
}

func (m *moveCommand) rebalance(ctx context.Context, execute bool) error {
	plan, late, err := m.planAfterBrokersJoin(ctx)
	if err != nil {
		return err
	}
	plan.Estimate = m.atOwnRate(plan.Estimate)
	r := rebalanceResult{RebalancePlan: plan, Executed: execute}
	if !m.JSON() {
		if err := printPlan(output.Stdout, &r.RebalancePlan); err != nil {
			return err
		}
	}
	var silent ops.Notes
	for _, u := range r.Unanswered {
		silent.Add(u.Broker, "", u.Error)
	}
	for _, n := range silent {
		m.Notef("warning: broker %s did not answer, so the sizes of its partitions are missing: %s",
			output.IDList(n.Nodes), n.Text)
	}
	m.warnOfUnknownRoom(plan.UnknownRoom)
	m.warnOfOverfill(plan.Overfilled)
	if plan.UndoesLoad {
		harm := "make the load less even"
		if plan.RanByLoad {
			harm = "undo the balance by load"
		}
		m.Notef("warning: this plan only counts replicas, and would %s; see `%s`", harm,
			m.Command("cluster rebalance --by load"))
	}
	if !execute || m.noWait || len(r.Brokers) == 1 { // otherwise awaitBalance prints this warning after the rebalance
		m.warnOfAbsentBrokers(&plan, late)
	}
	switch {
	case len(r.Brokers) == 1:
		r.Complete = execute
		return m.Print(r, "A lone broker has nothing to even out.")
	case !execute:
		return m.printDryRun(r, "cluster rebalance --execute")
	}
	if err := m.requestAction(ctx, report.RebalancePath); err != nil {
		return err
	}
	if m.noWait {
		return m.Print(r, "The rebalance has begun. `"+m.Command("cluster status")+"` shows its progress.")
	}
	if err := m.awaitBalance(ctx, r.Bytes); err != nil {
		return err
	}
	r.Complete = true
	return m.Print(r, "The rebalance is complete.")
}

// printDryRun ends a dry run with the command that carries its plan out.
func (m *moveCommand) printDryRun(r rebalanceResult, args string) error {
	if len(r.Moves) == 0 {
		return m.Print(r, "Nothing to move.")
	}
	if m.rate != "" {
		args += " --rate " + output.ShellQuote(m.rate)
	}
	return m.Print(r, "Nothing was changed. To carry the plan out, run:\n  "+m.Command(args))
}

// rebalanceEnded reports whether the rebalance is off and every running move belongs to a drain. It checks the moves
// because a cancelled move takes a moment to roll back, and until then a new plan would treat it as completed.
func rebalanceEnded(s report.MoveProgress) bool {
	return !s.Rebalancing && !slices.ContainsFunc(s.Running, func(move report.Move) bool {
		return !slices.ContainsFunc(s.Draining, move.RemovesReplicaFrom)
	})
}

// awaitBalance waits for the rebalance to end, then requests a new plan to tell completion from cancellation.
func (m *moveCommand) awaitBalance(ctx context.Context, plannedBytes int64) error {
	if _, err := m.awaitMoves(ctx, "the rebalance", plannedBytes, rebalanceEnded); err != nil {
		return err
	}
	var rest report.RebalancePlan
	if err := m.getStatus(ctx, report.RebalancePlanPath, &rest); err != nil {
		return err
	}
	if len(rest.Moves) > 0 {
		return fmt.Errorf(
			"the rebalance has ended with %s still to move: it was cancelled, or the cluster has changed. The same command starts it again",
			output.Pluralize(int64(len(rest.Moves)), "partition"),
		)
	}
	if rest.Skipped > 0 {
		m.Notef("warning: the rebalance has left out %s; see `strandline cluster status`",
			output.Pluralize(int64(rest.Skipped), "partition"))
	}
	if rest.LeftOut > 0 {
		m.Notef("warning: the rebalance has left out %s for which the disks have no room",
			output.Pluralize(int64(rest.LeftOut), "move"))
	}
	m.warnOfAbsentBrokers(&rest, nil)
	return nil
}

func (m *moveCommand) cancelRebalance(ctx context.Context) error {
	var before report.MoveProgress
	if err := m.getStatus(ctx, report.MovesPath, &before); err != nil {
		return err
	}
	err := m.requestAction(ctx, report.CancelRebalancePath)
	if err == nil && !m.noWait {
		_, err = m.awaitMoves(ctx, "the cancellation", 0, rebalanceEnded)
	}
	if err != nil {
		return err
	}
	text := "The rebalance is cancelled. Partitions that have moved stay where they are."
	if !before.Rebalancing {
		text = "No rebalance is running."
	}
	return m.Print(map[string]any{"cancelled": before.Rebalancing}, text)
}

// moveReasonTexts describes each reason for a move, in the planner's order.
var moveReasonTexts = []struct {
	reason report.MoveReason
	text   string
}{
	{report.BrokerLeaves, "to empty a drained broker"},
	{report.RackSpread, "to spread replicas over racks"},
	{report.DiskRelief, "to relieve a full disk"},
	{report.TrafficBalance, "to even out traffic"},
	{report.TopicBalance, "to even out a topic's replicas"},
	{report.BrokerBalance, "to even out the brokers' totals"},
	{report.LeaderBalance, "to even out the leaders"},
}

func printPlan(out io.Writer, p *report.RebalancePlan) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprint(w, "broker\track\treplicas\tleaders\t")
	if p.Load != nil {
		fmt.Fprint(w, "traffic\tmean\tdisk kept\t")
	}
	fmt.Fprintln(w, "note")
	for _, b := range p.Brokers {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t", b.ID, output.OrDash(output.SafeName(b.Rack)),
			beforeAfterText(b.Replicas, b.ReplicasAfter), beforeAfterText(b.Leaders, b.LeadersAfter))
		if p.Load != nil {
			fmt.Fprint(w, loadColumns(b.Load))
		}
		fmt.Fprintln(w, output.OrDash(string(b.Excluded)))
	}
	if len(p.Moves) > 0 {
		printMoves(w, p)
	}
	fmt.Fprintln(w)
	if p.Skipped > 0 {
		fmt.Fprintf(w, "The plan leaves out %s: offline, below min ISR or already moving.\n",
			output.Pluralize(int64(p.Skipped), "partition"))
	}
	if p.Stuck > 0 {
		fmt.Fprintf(w, "No broker can take %s of the drained brokers.\n", output.Pluralize(int64(p.Stuck), "replica"))
	}
	if p.LeftOut > 0 {
		fmt.Fprintf(w, "The plan leaves out %s for which the disks have no room.\n",
			output.Pluralize(int64(p.LeftOut), "move"))
	}
	if p.Load != nil {
		printLoadNotes(w, p)
	}
	if advice := ops.LongMovesAdvice(p.Estimate); advice != "" {
		fmt.Fprintln(w, advice)
	}
	return w.Flush()
}

// printMoves lists the largest moves first, so that those of empty partitions do not hide them.
func printMoves(w io.Writer, p *report.RebalancePlan) {
	fmt.Fprintln(w, "\ntopic\tpartition\tfrom\tto\tto copy\treason")
	largest := slices.SortedStableFunc(slices.Values(p.Moves), func(a, b report.Move) int {
		return cmp.Compare(b.Bytes, a.Bytes)
	})
	for _, m := range largest[:min(len(largest), maxListedPartitions)] {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\n", output.OrDash(m.Topic), m.Partition, output.IDList(m.From),
			output.IDList(m.To), output.SizeText(m.Bytes), m.Reason)
	}
	if more := len(p.Moves) - maxListedPartitions; more > 0 {
		fmt.Fprintf(w, "%s; -o json lists all\n", textfile.AndMore(more))
	}
	fmt.Fprintf(w, "\nThe plan moves %s and copies %s:\n",
		output.Pluralize(int64(len(p.Moves)), "partition"), output.SizeText(p.Bytes))
	for _, r := range moveReasonTexts {
		var count, bytes int64
		for _, m := range p.Moves {
			if m.Reason == r.reason {
				count, bytes = count+1, bytes+m.Bytes
			}
		}
		if count > 0 {
			fmt.Fprintf(w, "  %s\t%s\t%s\n", output.Pluralize(count, "partition"), output.SizeText(bytes), r.text)
		}
	}
}

func beforeAfterText[T comparable](before, after T) string {
	if before == after {
		return fmt.Sprint(before)
	}
	return fmt.Sprintf("%v -> %v", before, after)
}
