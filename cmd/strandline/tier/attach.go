package tier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/admin/usage"
	"strandline/internal/quantity"
	"strandline/tiering/recovery"
)

func newTierAttach(c *client.Flags) *cobra.Command {
	r := recovery.Request{Attach: true}
	var asOf string
	cmd := &cobra.Command{
		Use:   "attach",
		Short: "Serve topics from another cluster's object store, as they are or as they were",
		Long: "Serve topics from another cluster's object store, as they are or as they were.\n\n" +
			"The brokers need remote.attach.url, and only get and list objects there. The source may be running or gone.\n" +
			"Without --execute, the command prints a plan and changes nothing.\n\n" +
			"The topics are read-only, and follow the source's uploads, compaction and retention. With --as-of they\n" +
			"are frozen at what had been uploaded by then, which must lie within the source's remote.recovery.window.ms.\n" +
			"Unless the source sets that key, --as-of reaches back only to a trim or a lowered retention.\n" +
			"Group offsets are copied once, and the schemas follow. Users and ACLs are not copied.\n\n" +
			"With --writable, a new cluster becomes a branch. Its topics and its registry continue the source's and take\n" +
			"writes, which stay on its disks. A branch follows nothing, and is attached once.\n\n" +
			"Another run finishes an interrupted one, or adds topics. --timeout bounds a wait without progress.",
		Example: "  strandline tier attach --execute\n  strandline tier attach --topic orders --as-of 2026-12-30T09:00:00Z --execute\n" +
			"  strandline tier attach --writable --execute",
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if len(args) > 0 {
				return usage.Errorf("name a topic with a flag, as in `strandline tier attach --topic %s`",
					output.ShellQuote(args[0]))
			}
			if cmd.Flags().Changed("as-of") {
				if r.AsOfMs, err = recovery.ParseAsOf(asOf); err != nil {
					return usage.Errorf("--as-of %s: %w", output.ShellQuote(asOf), err)
				}
			}
			return tierAttach(cmd.Context(), c, r)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&r.Names, "topic", nil, "attach only this `TOPIC`; may be given several times")
	f.StringVar(&asOf, "as-of", "", "freeze the topics at this `TIME`: "+quantity.TimeOrAgeHelp)
	f.BoolVar(&r.Writable, "writable", false,
		"make this cluster a branch, whose topics take writes that stay on its disks")
	f.BoolVar(&r.Execute, "execute", false, "carry the plan out")
	f.BoolVar(&r.AcceptLoss, "accept-loss", false, "leave the partitions empty that the plan names as lost")
	return cmd
}

func tierAttach(ctx context.Context, c *client.Flags, r recovery.Request) error {
	run, err := runAndPrintPlan(ctx, c, r, printAttachPlan)
	if err != nil {
		return err
	}
	topics := int64(len(run.Plan.Topics) + run.Plan.HiddenTopics)
	lost := len(run.Plan.Lost) > 0
	var text string
	switch {
	case !r.Execute && lost && !r.AcceptLoss:
		return errors.New(lossRefusalText(c, r, run.Plan))
	case c.JSON():
		return nil
	case topics == 0 && run.Plan.AlreadyAttached > 0:
		text = "Every topic is attached already."
	case topics == 0:
		text = "The store has no topic to attach."
	case r.Execute:
		text = fmt.Sprintf("Attached %s. `%s` shows them.", output.Pluralize(topics, "topic"), c.Command("tier status"))
	default:
		text = "Records that were not uploaded are not served. Partitions may end at different moments, so a transaction may\n" +
			"appear in part. Nothing was changed. To carry this plan out, run:\n  " + recoverCommandLine(
			c,
			r,
		)
	}
	_, err = fmt.Fprintln(output.Stdout, text)
	return err
}

// lossRefusalText says that a plan would be refused, and what can be attached instead.
func lossRefusalText(c *client.Flags, r recovery.Request, p *recovery.Plan) string {
	r.AcceptLoss = true
	return p.LossRefusal() + ":\n  " + recoverCommandLine(c, r)
}

func printAttachPlan(out io.Writer, p *recovery.Plan) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "store:", p.Store)
	fmt.Fprintln(w, "mode:", recovery.ModeText(p.Mode, p.AsOfMs))
	fmt.Fprintf(w, "group offsets: %s; %s\n",
		timeAndAgeText("last changed", p.OffsetsMs), output.Pluralize(int64(p.Groups), "group"))
	if l := p.Listing; l != nil {
		fmt.Fprintf(w, "following: %d list requests a month for %s, about $%.2f\n",
			l.RequestsPerMonth, output.Pluralize(int64(l.Partitions), "partition"), l.CostPerMonth)
	}
	if len(p.Topics) > 0 {
		fmt.Fprintln(w, "\ntopic\tpartition\tstart\tend\tobjects\tsize\tnewest record\tsource's start")
	}
	for _, t := range p.Topics {
		for _, part := range t.Partitions {
			if part.View.Lost {
				fmt.Fprintf(w, "%s\t%d\tLOST\t-\t-\t-\t-\t%d\n", t.Name, part.Partition, part.View.SourceStart)
				continue
			}
			fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\t%s\t%s\t%d\n", t.Name, part.Partition, part.Start, part.End, part.Objects,
				output.SizeText(part.Bytes),
				timestampText(part.View.NewestMs), part.View.SourceStart)
		}
	}
	printLossesAndWarnings(w, p)
	return w.Flush()
}

func timestampText(unixMillis int64) string {
	if unixMillis < 0 {
		return "-"
	}
	return time.UnixMilli(unixMillis).UTC().Format(time.RFC3339)
}

// printAttachedPartitions is the table of `tier status` in an attached cluster, which uploads nothing.
func printAttachedPartitions(w io.Writer, partitions []report.TierPartition) {
	if len(partitions) == 0 {
		fmt.Fprintln(w, "no attached topics; `strandline tier attach` shows what the store has")
		return
	}
	var notes output.Footnotes
	var ownOffsets int64
	fmt.Fprintln(w,
		"topic\tpartition\tmode\tlog start\tremote end\tlog end\tremote size\tremote segments\tnewest record\tlag")
	for _, p := range partitions {
		a := p.Attachment
		if a == nil {
			continue
		}
		if !a.Mode.ReadOnly() {
			ownOffsets += int64(max(0, p.LogEndOffset-max(p.RemoteEndOffset, p.LogStartOffset)))
		}
		lag := "-"
		if a.LagSeconds != nil {
			lag = units.Millis(1000 * int64(*a.LagSeconds))
		}
		if a.Waiting != "" {
			lag = strings.TrimPrefix(lag+", waiting", "-, ")
			notes.Note(p.Topic, p.Partition, "waiting: "+a.Waiting)
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%d\t%d\t%s\t%d\t%s\t%s\n", p.Topic, p.Partition,
			recovery.ModeText(a.Mode, a.AsOfMs), p.LogStartOffset, p.RemoteEndOffset,
			p.LogEndOffset, remoteSizeText(p), p.RemoteSegments, timestampText(a.NewestMs), lag)
		notes.Note(p.Topic, p.Partition, p.LastError)
	}
	notes.Print(w)
	if ownOffsets > 0 {
		fmt.Fprintf(w, "\nonly on this branch's disks: %s after the remote ends; a branch uploads nothing\n",
			output.Pluralize(ownOffsets, "offset"))
	}
}
