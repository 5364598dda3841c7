package txn

import (
	"context"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"strandline/admin/client"
	"strandline/admin/output"
	ops "strandline/admin/txn"
	"strandline/admin/units"
	"strandline/admin/usage"
)

type txnHangingFlags struct {
	*client.Flags
	ops.PartitionFilter
	olderThan time.Duration
	check     bool
}

func newTxnFindHanging(c *client.Flags) *cobra.Command {
	f := &txnHangingFlags{Flags: c}
	cmd := &cobra.Command{
		Use:   "find-hanging",
		Short: "Find open transactions that no coordinator is going to end",
		Args:  usage.ExactArgs(0, "no argument"),
		RunE:  func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context()) },
	}
	fl := cmd.Flags()
	fl.StringVar(&f.Topic, "topic", "", "search this topic only")
	fl.Int32Var(&f.Partition, "partition", -1, "search this partition of --topic only (-1: all)")
	fl.Int32Var(&f.Leader, "broker-id", -1, "search the partitions that this broker leads only (-1: all)")
	usage.DurationVar(fl, &f.olderThan, "older-than", 0,
		"transactions whose last record is older than this only, as in 15m")
	fl.BoolVar(&f.check, "check", false, "exit with 1 if a transaction hangs")
	return cmd
}

func (f *txnHangingFlags) run(ctx context.Context) error {
	if f.Partition >= 0 && f.Topic == "" {
		return usage.Errorf("--partition %d: name its topic with --topic", f.Partition)
	}
	if err := usage.CheckPartition(f.Partition); err != nil {
		return err
	}
	var open []ops.OpenTxn
	err := ops.WithCoordinatorRetries(ctx, f.Flags, func(ctx context.Context, conn *client.Connection) (err error) {
		open, err = f.OpenTxns(ctx, conn)
		return err
	})
	if err != nil {
		return err
	}
	open = slices.DeleteFunc(open, func(t ops.OpenTxn) bool {
		return f.olderThan != 0 && time.Since(time.UnixMilli(t.LastTimestamp)) <= f.olderThan
	})
	if i := slices.IndexFunc(open, ops.OpenTxn.Mirrored); i >= 0 {
		f.Notef("note: the transactions of mirror topics are not checked; %s", mirroredText(open[i]))
	}
	rows := ops.HangingAmong(open)
	if err := f.print(rows); err != nil || !f.check || len(rows) == 0 {
		return err
	}
	return fmt.Errorf("found %s", output.Pluralize(int64(len(rows)), "hanging transaction"))
}

// mirroredText says how a transaction that a mirror has copied can end.
func mirroredText(t ops.OpenTxn) string {
	return fmt.Sprintf(
		"a mirror has copied the transaction at offset %d of topic %s partition %d; %s; if the source has lost it, `strandline mirror failover --topic` aborts it, and ends the copying of its topic",
		t.CurrentTxnStartOffset,
		t.Topic,
		t.Partition,
		output.OpenAtSource,
	)
}

func (f *txnHangingFlags) print(rows []ops.HangingTxn) error {
	if f.JSON() {
		return output.PrintJSON(rows)
	}
	if len(rows) == 0 {
		_, err := fmt.Fprintln(output.Stdout, "no hanging transactions")
		return err
	}
	w := tabwriter.NewWriter(output.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "topic\tpartition\tstart offset\tproducer id\tproducer epoch\tlast record\ttransactional id")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\t%s ago\t%s\n",
			r.Topic, r.Partition, r.StartOffset, r.ProducerID, r.ProducerEpoch,
			units.Millis(time.Now().UnixMilli()-r.LastTimestamp), output.OrDash(output.SafeName(r.ID)))
	}
	fmt.Fprintln(w, "\nTo abort:")
	for _, r := range rows {
		fmt.Fprintf(w, "  strandline txn abort -b %s --topic %s --partition %d --start-offset %d\n",
			output.ShellQuote(f.Bootstrap), r.Topic, r.Partition, r.StartOffset)
	}
	return w.Flush()
}
