package mirror

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/mirror"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/internal/finding"
	"strandline/internal/textfile"
)

// maxNamedTopics limits the topics that are named before a reason which they share.
const maxNamedTopics = 3

func newStatus(c *client.Flags) *cobra.Command {
	var topic string
	cmd := &cobra.Command{
		Use:     "status [NAME]",
		Aliases: []string{"list", "describe"},
		Short:   "Show each mirror topic's lag, the groups that can move, and what is not copied",
		Long: "Show each mirror topic's lag, the groups that can move, and what is not copied.\n" +
			"In JSON, an unknown lag is -1.",
		Example: "  strandline mirror status\n  strandline mirror status old --topic orders",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return oneName(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			status, err := ops.Status(cmd.Context(), c, strings.Join(args, ""), topic)
			if err != nil {
				return err
			}
			defer c.WarnIfIncomplete(status.Unanswered)
			switch {
			case topic != "" && !slices.ContainsFunc(status.Mirrors, func(m mirror.Status) bool { return len(m.Topics) > 0 }):
				return fmt.Errorf(
					"%s is not among the mirror topics; without --topic, the command lists them and names skipped topics",
					output.ShellQuote(topic))
			case c.JSON():
				return output.PrintJSON([]report.Mirrors{status})
			}
			return printMirrors(output.Stdout, status.Mirrors, topic != "")
		},
	}
	cmd.Flags().StringVar(&topic, "topic", "", "show only this topic, with its partitions")
	return cmd
}

func printMirrors(out io.Writer, mirrors []mirror.Status, withPartitions bool) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	if len(mirrors) == 0 {
		fmt.Fprintln(w, "This cluster has no mirrors. `strandline mirror create` starts one.")
	}
	for i, m := range mirrors {
		if i > 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintf(w, "mirror\t%s\n", m.Name)
		for _, s := range ops.Settings(m) {
			fmt.Fprintf(w, "%s\t%s\n", s.Name, s.Value)
		}
		if m.Settings == nil {
			fmt.Fprintf(w, "state\t%s\n", ops.DetachedText)
		} else {
			fmt.Fprintf(w, "state\t%s\n", summaryText(m.Topics))
		}
		printTopics(w, m.Topics)
		if withPartitions && len(m.Topics) > 0 {
			printPartitions(w, m.Topics[0].Partitions)
		}
		printGroups(w, m)
		var remarks strings.Builder
		printReasons(&remarks, m.Topics)
		printFindings(&remarks, "problem", m.Problems)
		printFindings(&remarks, "note", m.Notes)
		if remarks.Len() > 0 {
			fmt.Fprint(w, "\n", &remarks)
		}
	}
	return w.Flush()
}

func summaryText(topics []mirror.TopicStatus) string {
	sum := ops.Sum(topics)
	text := fmt.Sprintf("%d of %s caught up", sum.CaughtUp, output.Pluralize(int64(len(topics)-sum.Deleted), "topic"))
	if sum.Deleted > 0 {
		text += fmt.Sprintf(", %d deleted at the source", sum.Deleted)
	}
	if sum.Waiting+sum.Stopped > 0 {
		text += fmt.Sprintf(", %d waiting, %d stopped", sum.Waiting, sum.Stopped)
	}
	if sum.Lag > 0 {
		text += fmt.Sprintf("; %s and %s behind", output.Pluralize(sum.Lag, "record"), ops.LagTimeText(sum.LagSeconds))
	}
	return text
}

func printTopics(w io.Writer, topics []mirror.TopicStatus) {
	if len(topics) > 0 {
		fmt.Fprintln(w, "\ntopic\tstate\tpartitions\trecords behind\ttime behind")
	}
	for _, t := range topics {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\n", t.Name, t.State, len(t.Partitions), output.IntUnlessNegative(t.Lag),
			ops.LagTimeText(t.LagSeconds))
	}
}

func printPartitions(w io.Writer, partitions []mirror.PartitionLag) {
	known := output.IntUnlessNegative
	fmt.Fprintln(w, "\npartition\tleader\thigh watermark\tsource end\trecords behind\ttime behind\twaits because")
	for _, p := range partitions {
		fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", p.Partition, known(int64(p.Leader)), known(int64(p.HighWatermark)),
			known(int64(p.SourceEnd)),
			known(p.Lag), ops.LagTimeText(p.LagSeconds), output.OrDash(output.EscapeLine(p.Reason)))
	}
}

func printGroups(w io.Writer, m mirror.Status) {
	if len(m.Groups) > 0 {
		fmt.Fprintln(w, "\ngroup\toffsets\tpartitions\tnote")
	}
	for _, g := range m.Groups {
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\n", output.SafeName(g.Name), g.State, g.Partitions, ops.GroupAdvice(g, m))
	}
}

// printReasons prints each reason once, because a source that is down gives all topics the same one.
func printReasons(w io.Writer, topics []mirror.TopicStatus) {
	var reasons []string
	topicsOf := map[string][]string{}
	for _, t := range topics {
		if t.State == mirror.TopicDetached {
			t.Reason = "" // it is about the mirror, not the topic
		}
		for _, reason := range []string{t.Reason, ops.SkippedText(t)} {
			if reason != "" && topicsOf[reason] == nil {
				reasons = append(reasons, reason)
			}
			topicsOf[reason] = append(topicsOf[reason], t.Name)
		}
	}
	for _, reason := range reasons {
		fmt.Fprintf(w, "%s: %s\n", textfile.JoinFirst(topicsOf[reason], maxNamedTopics), output.EscapeLine(reason))
	}
}

func printFindings(w io.Writer, kind string, findings []finding.Finding) {
	for _, f := range findings {
		fmt.Fprintf(w, "%s: %s\n", kind, output.EscapeLine(f.Text))
	}
}
