package group

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"strandline/admin/client"
	ops "strandline/admin/group"
	"strandline/admin/output"
	"strandline/admin/usage"
)

type groupDescribeFlags struct {
	*client.Flags
	members, offsets, all bool
}

func newGroupDescribe(c *client.Flags) *cobra.Command {
	f := &groupDescribeFlags{Flags: c}
	cmd := &cobra.Command{
		Use: "describe GROUP...", Short: "Show a group's state, members, committed offsets and lag",
		Args: func(cmd *cobra.Command, args []string) error {
			if !f.all {
				return requireGroupArgs(cmd, args)
			}
			return usage.ExactArgs(0, "no group name beside --all")(cmd, args)
		},
		Long: "Show a group's state and, for each partition that it has committed or reads, the\n" +
			"committed offset, the end of the log, the lag and the member that reads it.\n" +
			"Partitions without a committed offset have no lag, and are named below the table.\n" +
			"\"no owner\" lists the partitions of a stable group's topics that no member reads.\n" +
			"A share group also shows held records, retries, dead letters and the age of the\n" +
			"oldest unfinished record.\n\n" +
			"\"behind\" is the age of the first unread record, by its timestamp. The command fetches\n" +
			"that record in up to 100 partitions, those with the most lag. It leaves an age out if\n" +
			"you lack Read on the topic, or the record takes over a fifteenth of --timeout.\n\n" +
			"\"stalled\" names an open transaction at which read_committed consumers wait, once it is\n" +
			"10 seconds old. In JSON, it is a partition's openTransaction.\n\n" +
			"\"rebalances\" covers the last hour, or the time since the coordinator took over.\n" +
			"\"last rebalance\" gives the reason and the member. \"last departure\" is the latest member\n" +
			"that left or timed out before that. A consumer leaves when it closes, and also when it\n" +
			"exceeds max.poll.interval.ms. The coordinator logs the same as \"a group rebalances\":\n" +
			"once a minute for each group and kind of reason, and at most 100 lines a minute.\n\n" +
			"-o json has the members as well, one object a group. The age is lagMs, or null.",
		RunE: func(cmd *cobra.Command, args []string) error { return f.run(cmd.Context(), args) },
	}
	cmd.Flags().BoolVar(&f.all, "all", false, "describe every group")
	cmd.Flags().BoolVar(&f.members, "members", false, "show the members and their partitions")
	cmd.Flags().BoolVar(&f.offsets, "offsets", false, "show the offsets (the default without --members)")
	return cmd
}

func (f *groupDescribeFlags) run(ctx context.Context, names []string) error {
	describe := f.describeNamed
	if f.all {
		describe = f.describeAll
	}
	groups, failed, err := describe(ctx, names)
	if err != nil {
		return err
	}
	if f.JSON() {
		err = output.PrintJSON(groups)
	} else {
		err = f.printText(groups)
	}
	return errors.Join(err, failed)
}

func (f *groupDescribeFlags) showsOffsets() bool { return f.offsets || !f.members || f.JSON() }

// needsLag reports whether the output shows offsets, or the records that a share group's members hold.
func (f *groupDescribeFlags) needsLag(groups []ops.Group) bool {
	return f.showsOffsets() || slices.ContainsFunc(groups, func(g ops.Group) bool { return g.IsShare() })
}

// describeNamed describes the given groups. It waits for a failover of their coordinators and of
// the leaders of their partitions.
func (f *groupDescribeFlags) describeNamed(
	ctx context.Context, names []string,
) (groups []ops.Group, groupErrs, err error) {
	slices.Sort(names)
	names = slices.Compact(names)
	err = f.WithGroupCoordinator(ctx, names[0], func(ctx context.Context, conn *client.Connection) (err error) {
		if groups, groupErrs, err = ops.DescribeGroups(ctx, conn, names); err != nil {
			return err
		}
		if f.IsFailoverError(groupErrs) {
			return groupErrs
		}
		ops.AddRebalances(ctx, conn, lagStepTimeout(f.Flags), groups)
		ops.AddUnowned(ctx, conn, lagStepTimeout(f.Flags), groups)
		if !f.needsLag(groups) {
			return nil
		}
		lost := ops.AddLag(ctx, conn, f.Timeout, groups)
		for _, g := range groups {
			if g.OffsetsErr != nil {
				return g.OffsetsErr
			}
		}
		ops.AddSharePartitionStates(ctx, conn, lagStepTimeout(f.Flags), groups)
		if lost == nil {
			f.addTimeLag(ctx, conn, groups)
		}
		return lost
	})
	return groups, groupErrs, err
}

// describeAll describes all groups. A group that cannot be described is returned with its ListGroups data and the
// error.
func (f *groupDescribeFlags) describeAll(ctx context.Context, _ []string) (groups []ops.Group, groupErrs, err error) {
	groups, groupErrs = listGroupsWithDetails(ctx, f.Flags, ops.Filter{},
		func(ctx context.Context, conn *client.Connection, listed []ops.Group) []ops.Group {
			listed = ops.DescribeListedGroups(ctx, conn, lagStepTimeout(f.Flags), listed)
			ops.AddRebalances(ctx, conn, lagStepTimeout(f.Flags), listed)
			ops.AddUnowned(ctx, conn, lagStepTimeout(f.Flags), listed)
			if f.needsLag(listed) {
				_ = ops.AddLag(ctx, conn, lagStepTimeout(f.Flags), listed) // errors are also recorded in each group
				ops.AddSharePartitionStates(ctx, conn, lagStepTimeout(f.Flags), listed)
				f.addTimeLag(ctx, conn, listed)
			}
			return listed
		})
	return groups, groupErrs, nil
}

// addTimeLag adds the ages and the open transactions if the output shows them. It waits only 2 s for each by default,
// because the store may be down.
func (f *groupDescribeFlags) addTimeLag(ctx context.Context, conn *client.Connection, groups []ops.Group) {
	if f.showsOffsets() {
		ops.ReportTimeLag(ctx, conn, f.Timeout/15, groups)
		ops.AddOpenTransactions(ctx, conn, f.Timeout/15, groups)
	}
}

func (f *groupDescribeFlags) printText(groups []ops.Group) error {
	out := bufio.NewWriter(output.Stdout)
	for i, g := range groups {
		if i > 0 {
			fmt.Fprintln(out)
		}
		w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
		fmt.Fprintf(w, "group\t%s\ntype\t%s\nstate\t%s\n", output.SafeName(g.Group), g.Type, g.State)
		if g.Epoch != nil {
			fmt.Fprintf(w, "epoch\t%d, assignment %d\n", *g.Epoch, *g.AssignmentEpoch)
		}
		members := strconv.Itoa(len(g.Members))
		if g.Members == nil {
			members = "unknown"
		}
		fmt.Fprintf(w, "assignor\t%s\ncoordinator\t%d (%s:%d)\nmembers\t%s\n",
			output.OrDash(output.SafeName(g.Assignor)), g.Coordinator.ID, g.Coordinator.Host, g.Coordinator.Port, members)
		printRebalances(w, g.Rebalances)
		if len(g.Unowned) > 0 {
			fmt.Fprintf(w, "no owner\t%s; the next rebalance can assign them\n", assignmentText(g.Unowned))
		}
		if g.Error != "" {
			fmt.Fprintf(w, "error\t%s\n", g.Error)
		}
		if f.showsOffsets() {
			printOffsets(w, g)
		}
		if (f.members || (g.IsShare() && !f.offsets && len(g.Members) > 0)) && g.Members != nil {
			printMembers(w, g)
		}
		if err := cmp.Or(w.Flush(), out.Flush()); err != nil {
			return fmt.Errorf("writing standard output: %w", err)
		}
	}
	return nil
}

func printOffsets(w *tabwriter.Writer, d ops.Group) {
	if d.OffsetsErr != nil {
		fmt.Fprintln(w, "total lag\tunknown")
		return
	}
	fmt.Fprintf(w, "total lag\t%s\n", d.LagText())
	for _, line := range d.StallLines() {
		fmt.Fprintf(w, "stalled\t%s\n", line)
	}
	if d.IsShare() {
		printQueueTotals(w, d)
		printSharePartitions(w, d)
		return
	}
	if len(d.Offsets) == 0 {
		fmt.Fprintln(w, "\nno offset is committed, and nothing is assigned")
		return
	}
	fmt.Fprintf(w, "behind\t%s\n", behindText(d))
	fmt.Fprintln(w, "\ntopic\tpartition\tcommitted\tlog end\tlag\tmember\tclient\thost\tbehind")
	var notes output.Footnotes
	for _, o := range d.Offsets {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", output.SafeName(o.Topic), o.Partition, o.Committed, o.LogEnd,
			o.Lag, safeTextOrDash(o.MemberID), safeTextOrDash(o.ClientID), safeTextOrDash(o.Host), behindCell(o.LagMs))
		notes.Note(o.Topic, o.Partition, o.Error)
	}
	notes.Print(w)
	if d.UncommittedErr != nil {
		fmt.Fprintf(w, "\nthe total lag may leave out partitions: %s\n", client.ExplainError(d.UncommittedErr))
	} else if len(d.Uncommitted) > 0 {
		fmt.Fprintf(w, "\nno offset is committed, so the total lag leaves out %s\n", d.WithoutCommit())
	}
}

// behindText formats a group's lag in time, and says why it is unknown or incomplete.
func behindText(d ops.Group) string {
	text := ops.AgeText(d.LagMs.N)
	switch {
	case !d.LagMs.OK:
		text = "unknown"
	case d.LagMs.N == 0:
		text = "caught up"
	case d.LagMsAtLeast:
		text = "at least " + text
	}
	if n := d.BeyondEnd(); n > 0 {
		text += "; the group has committed beyond the end of " + output.Pluralize(int64(n), "partition") +
			", and would skip the records up to there. Stop its consumers, and reset its offsets"
	}
	var deleted int64
	for _, o := range d.Offsets {
		deleted += o.Unread.Deleted
	}
	if deleted > 0 {
		text += fmt.Sprintf("; offsets that left the log before the group read them: %d", deleted)
	}
	switch err := d.AgeErr(); {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		text += "; the age needs the right Read on the group's topics"
	case err != nil:
		text += "; " + client.ExplainError(err)
	}
	return text
}

// behindCell formats a partition's lag in time. It has no spaces, because `reset-offsets --from-file` reads the table.
func behindCell(ms output.OptionalInt) string {
	if ms.N == 0 {
		return ms.String()
	}
	return strings.ReplaceAll(ops.AgeText(ms.N), " ", "")
}

func printMembers(w *tabwriter.Writer, d ops.Group) {
	if len(d.Members) == 0 {
		fmt.Fprintln(w, "\nno members")
		return
	}
	if d.IsShare() {
		printShareGroupMembers(w, d)
		return
	}
	fmt.Fprintln(w, "\nmember\tinstance\tclient\thost\tepoch\tassignment\ttarget")
	for _, m := range d.Members {
		epoch, target := "-", "-"
		if m.Epoch != nil {
			epoch, target = strconv.Itoa(int(*m.Epoch)), assignmentText(m.TargetAssignment)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", output.SafeName(m.MemberID), safeTextOrDash(m.InstanceID),
			output.OrDash(output.SafeName(m.ClientID)), m.Host, epoch, assignmentText(m.Assignment), target)
	}
	printStreamsTasks(w, d)
}

func safeTextOrDash(s *string) string {
	if s == nil {
		return "-"
	}
	return output.OrDash(output.SafeName(*s))
}

// assignmentText is an assignment as Apache Kafka's tools write it: a:0,1;b:2.
func assignmentText(all []ops.Assignment) string {
	var topics []string
	for _, t := range all {
		var partitions []string
		for _, p := range t.Partitions {
			partitions = append(partitions, strconv.Itoa(int(p)))
		}
		topics = append(topics, output.SafeName(t.Topic)+":"+strings.Join(partitions, ","))
	}
	return output.OrDash(strings.Join(topics, ";"))
}

// lagStepTimeout returns the timeout for each step of computing the lag of listed groups: 5 s by default.
func lagStepTimeout(c *client.Flags) time.Duration { return c.Timeout / 6 }

func printStreamsTasks(w *tabwriter.Writer, d ops.Group) {
	if d.Type != "streams" {
		return
	}
	text := func(names []string) string { return output.OrDash(output.SafeName(strings.Join(names, ","))) }
	fmt.Fprintln(w, "\nmember\tprocess\tactive tasks\tstandby tasks")
	for _, m := range d.Members {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", output.SafeName(m.MemberID), safeTextOrDash(&m.Tasks.ProcessID),
			text(m.Tasks.Active), text(m.Tasks.Standby))
	}
}
