package txn

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
	"strandline/admin/output"
	ops "strandline/admin/txn"
	"strandline/admin/units"
	"strandline/admin/usage"
)

// txnIDWidthMax keeps one huge id from widening every row of the table.
const txnIDWidthMax = 160

func openDurationText(r ops.Row) string {
	if !r.DurationMs.OK {
		return "-"
	}
	return units.Millis(r.DurationMs.N)
}

type txnListFlags struct {
	*client.Flags
	states    []string
	producers []int64
	olderThan time.Duration
	pattern   string
}

func newTxnList(c *client.Flags) *cobra.Command {
	f := &txnListFlags{Flags: c}
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the transactional ids with their state",
		Args:  usage.ExactArgs(0, "no argument"),
		Long: "List the transactional ids with their state. -o json prints one object a line.\n\n" +
			"If a coordinator is missing, the command prints what the others know and exits with 1.",
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd.Context()) },
	}
	fl := cmd.Flags()
	fl.StringSliceVar(&f.states, "state", nil,
		"ids in this state only ("+strings.Join(ops.States, ", ")+"); comma-separated or repeated")
	fl.Int64SliceVar(&f.producers, "producer-id", nil, "ids with this producer `id` only; comma-separated or repeated")
	usage.DurationVar(fl, &f.olderThan, "older-than", 0,
		"transactions that have been open for longer than this only, as in 5m")
	fl.StringVar(&f.pattern, "pattern", "", "ids that match this regular expression as a whole only, as in 'billing-.*'")
	usage.SetFlagCompletions(cmd, "state", ops.States...)
	return cmd
}

func (f *txnListFlags) filter() (kmsg.ListTransactionsRequest, error) {
	req := kmsg.NewListTransactionsRequest()
	if _, err := regexp.Compile(f.pattern); err != nil {
		return req, usage.Errorf("--pattern %s: %w", output.ShellQuote(f.pattern), err)
	}
	if f.pattern != "" {
		req.TransactionalIDPattern = &f.pattern
	}
	states, err := usage.MatchChoices("--state", f.states, ops.States)
	if f.olderThan > 0 {
		req.DurationFilterMillis = f.olderThan.Milliseconds()
		if len(states) == 0 { // the broker's filter also passes transactions that have ended
			states = ops.OpenStates
		}
	}
	req.StateFilters, req.ProducerIDFilters = states, f.producers
	return req, err
}

// run lists the transactions of all coordinators that respond, and then returns an error if any coordinator did not.
func (f *txnListFlags) run(ctx context.Context) error {
	filter, err := f.filter()
	if err != nil {
		return err
	}
	rows, err := ops.List(ctx, f.Flags, filter)
	if err != nil && len(rows) == 0 {
		return err
	}
	if f.JSON() {
		return cmp.Or(output.PrintJSON(rows), err)
	}
	w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "transactional id\tstate\topen for\tpartitions\tproducer id\tcoordinator")
	for _, r := range rows {
		id := []rune(output.SafeName(r.ID))
		if len(id) > txnIDWidthMax {
			id = append(id[:txnIDWidthMax], []rune("... (see -o json)")...)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%d\t%d\n", string(id), r.State, openDurationText(r), len(r.Partitions),
			r.ProducerID, r.Coordinator)
	}
	return cmp.Or(w.Flush(), err)
}

func newTxnDescribe(c *client.Flags) *cobra.Command {
	return &cobra.Command{
		Use:   "describe ID",
		Short: "Show a transactional id's state, timeout and partitions",
		Args:  requireOneTxnID,
		RunE: func(cmd *cobra.Command, args []string) error {
			return ops.WithCoordinatorRetries(cmd.Context(), c, func(ctx context.Context, conn *client.Connection) error {
				d, err := ops.DescribeTxn(ctx, conn, args[0])
				if err != nil {
					return err
				}
				return printTxn(c, d)
			})
		},
	}
}

func printTxn(c *client.Flags, d kadm.DescribedTransaction) error {
	r := ops.RowOf(d)
	if c.JSON() {
		return output.PrintJSON([]ops.Row{r})
	}
	w := tabwriter.NewWriter(output.Verbatim, 0, 4, 2, ' ', 0)
	fmt.Fprintf(
		w,
		"transactional id\t%s\nstate\t%s\ncoordinator\t%d\nproducer id\t%d\nproducer epoch\t%d\ntimeout\t%s\nopen for\t%s\n",
		output.SafeName(r.ID),
		r.State,
		r.Coordinator,
		r.ProducerID,
		r.ProducerEpoch,
		units.Millis(int64(r.TimeoutMs)),
		openDurationText(r),
	)
	if len(r.Partitions) > 0 {
		fmt.Fprintln(w, "\ntopic\tpartitions")
	}
	for _, t := range d.Topics.Sorted() {
		fmt.Fprintf(w, "%s\t%s\n", output.SafeName(t.Topic), output.IDList(t.Partitions))
	}
	return w.Flush()
}
