// Package doctor is `strandline doctor`. The checks and their wording are in admin/doctor.
package doctor

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	ops "strandline/admin/doctor"
	"strandline/admin/doctor/gather"
	"strandline/admin/output"
	"strandline/admin/usage"
	"strandline/internal/cluster"
	"strandline/internal/finding"
)

const help = `Find standing risks: settings and layouts that work today, and lose data or stop clients
later. The command only reads. For present faults, run "strandline cluster status".

It asks, of the topics and of the defaults for new ones: can one machine lose acknowledged
records, can one zone stop writes, and can any login do anything?

It exits with 1 if a finding is a failure. --ignore accepts a risk. A lone broker gets only
warnings if its Kafka listeners are on loopback, and no console or registry is open beyond it.
A mirror that has stopped, or has been unable to copy for a minute, fails on any cluster.

It needs Describe and DescribeConfigs, on the cluster and on all topics. What a missing right
or a silent node keeps it from checking is listed as unchecked. That is a
failure only if no node's keys could be read, so a script should also look at the list.

JSON has the lists findings, ignored and unchecked, with all names. A finding has code, level,
text and remedy, and may have nodes, topics and details. One that only follows from another
names it in causedBy, and the text shows it as a line of that one. The codes are:
`

func Command(c *client.Flags) *cobra.Command {
	var ignore, codes []string
	long := help
	for _, kind := range ops.Kinds {
		codes = append(codes, string(kind.Code))
		long += fmt.Sprintf("\n  %-30s %s  %s", kind.Code, kind.Level, kind.Summary)
	}
	cmd := &cobra.Command{
		Use:     "doctor",
		Short:   "Find standing risks in security, backup, settings, racks, restarts and offsets",
		Long:    long,
		Example: "  strandline doctor\n  strandline doctor --ignore client-listener-is-open -o json\n  strandline doctor --ignore min-isr-is-one:metrics",
		Args:    usage.ExactArgs(0, "no argument"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var accepted []ops.Acceptance
			for _, text := range ignore {
				code, topic, hasTopic := strings.Cut(text, ":")
				if !slices.Contains(codes, code) {
					return usage.Errorf("--ignore %s: want one of %s", output.ShellQuote(code), strings.Join(codes, ", "))
				}
				if hasTopic && cluster.TopicNameProblem(topic) != "" {
					return usage.Errorf("--ignore %s: want one topic's name after the colon", output.ShellQuote(text))
				}
				accepted = append(accepted, ops.Acceptance{Code: finding.Code(code), Topic: topic})
			}
			facts, err := gather.Facts(cmd.Context(), c)
			if err != nil {
				return err
			}
			report := ops.Examine(facts, accepted)
			if c.JSON() {
				err = output.PrintJSON([]ops.Report{report})
			} else {
				_, err = io.WriteString(output.Stdout, reportText(report))
			}
			noteUnusedTopics(c, report, accepted)
			if failures := report.Failures(); err == nil && len(failures) > 0 {
				return fmt.Errorf("failed: %s; mend that, or accept it with --ignore CODE", strings.Join(failures, ", "))
			}
			return err
		},
	}
	c.AddTo(cmd)
	cmd.Flags().
		StringSliceVar(&ignore, "ignore", nil, "accept the risk with this `CODE`, or with CODE:NAME for one topic; repeatable")
	usage.SetFlagCompletions(cmd, "ignore", codes...)
	return cmd
}

// noteUnusedTopics names each --ignore CODE:NAME that has accepted nothing, as after a typo.
func noteUnusedTopics(c *client.Flags, r ops.Report, accepted []ops.Acceptance) {
	for _, a := range accepted {
		used := slices.ContainsFunc(r.Ignored, func(f ops.Finding) bool {
			return f.Code == a.Code && slices.Contains(f.Topics, a.Topic)
		})
		if a.Topic != "" && !used {
			c.Notef("--ignore %s:%s has no effect: no finding with that code names the topic", a.Code, a.Topic)
		}
	}
}

func reportText(r ops.Report) string {
	var text strings.Builder
	fmt.Fprintln(&text, r.Headline())
	for _, f := range r.Causes() {
		fmt.Fprintf(&text, "\n%s %s: %s\n", f.Level, f.Code, f.Text)
		for _, line := range f.Lines() {
			fmt.Fprintf(&text, "  %s\n", output.EscapeLine(line))
		}
		fmt.Fprintf(&text, "  remedy: %s\n", f.Remedy)
	}
	if len(r.Ignored)+len(r.Unchecked) > 0 {
		fmt.Fprintln(&text)
	}
	for _, f := range r.Ignored {
		line := string(f.Code)
		if slices.ContainsFunc(r.Findings, func(open ops.Finding) bool { return open.Code == f.Code }) {
			line += " for " + strings.Join(f.Topics, ", ")
		}
		fmt.Fprintf(&text, "ignored: %s\n", line)
	}
	for _, u := range r.Unchecked {
		fmt.Fprintf(&text, "unchecked: %s\n", output.EscapeLine(u.String()))
	}
	return text.String()
}
